/* Run a command-line tool in a pre-forked worker that already has Python and the tool loaded.
 *
 * This program is installed under the tool's name. It passes its arguments, environment, working directory, umask and
 * standard streams to the worker, forwards signals, and exits with the tool's status. If no worker can be used (the
 * cluster is stopped, the user differs, or a stream is closed), it runs the tool through the adjacent script, as
 * launcher.sh does. The server is crmsh/warm/server.py. After an upgrade, a running node still has the old server,
 * which declines every call with a negative reply.
 */

#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <unistd.h>

#define SCRIPT "pacekeeper"
#define RUN_VARIABLE "PACEKEEPER_RUN_DIR"
#define RUN_DIRECTORY "/run/pacekeeper"

#define SOCKET "tools.socket"

/* The worker sends a one-byte greeting. It replies to the request with the tool's exit code, or with this value. */
#define BY_YOURSELF (-1)

#define LOST 102 /* CRM_EX_DISCONNECT: the outcome of the command is unknown. */

/* Timeout for the greeting. A hung worker must not receive the caller's streams, because it would keep them open. */
#ifndef PATIENCE_S
#define PATIENCE_S 1
#endif
static const struct timeval PATIENCE = {PATIENCE_S, 0};
static const struct timeval FOR_EVER;

static const int PASSED_ON[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};

static volatile sig_atomic_t arrived;
static int server = -1;

static void pass_on(int number)
{
    int before = errno;
    char said = number;

    arrived = number;
    if (send(server, &said, 1, MSG_NOSIGNAL | MSG_DONTWAIT) < 0) {
        /* The worker has exited, which also ends the wait for its reply. */
    }
    errno = before;
}

/* Derive the script's path and the tool's name from this program's own path. */
static int find_script(char *path, size_t size, char *name, size_t name_size)
{
    char self[PATH_MAX];
    ssize_t length = readlink("/proc/self/exe", self, sizeof self - 1);
    char *last;

    if (length < 0)
        return -1;
    self[length] = 0;
    last = strrchr(self, '/');
    if (!last)
        return -1;
    *last = 0;
    return (size_t)snprintf(path, size, "%s/" SCRIPT, self) >= size ||
           (size_t)snprintf(name, name_size, "%s", last + 1) >= name_size;
}

/* Return the Python interpreter in the script's #! line, or NULL if the line names another program. */
static char *find_python(const char *script, char *line, size_t size)
{
    FILE *file = fopen(script, "re");
    int found = file && fgets(line, size, file) && !strncmp(line, "#!/", 3) && strstr(line, "/python");
    char *name;

    if (file)
        fclose(file);
    if (!found)
        return NULL;
    /* pipx adds an option after the interpreter, and pip leaves spaces in its directory unquoted. */
    name = strrchr(line, '/');
    name[strcspn(name, " \n")] = 0;
    return line + 2;
}

/* Run the tool in this process. Returns only on failure. */
static void run(char *script, char *name, int count, char **arguments)
{
    char line[PATH_MAX], *python = find_python(script, line, sizeof line);
    char **words = calloc(count + 5, sizeof *words), **next = words;

    if (!words)
        return;
    if (python) {
        *next++ = python;
        *next++ = "-I";
    } /* otherwise the installer wrote a wrapper for an interpreter with a long path */
    *next++ = script;
    *next++ = name;
    memcpy(next, arguments, count * sizeof *arguments);
    execv(*words, words);
    if (python && errno == ENOENT) {
        *strrchr(script, '/') = 0;
        fprintf(stderr, "%s: the Python interpreter %s no longer exists.\nTo reinstall Pacekeeper, see "
                "'Upgrading the distribution' in %s/../share/pacekeeper/manual/installation.md\n", name, python, script);
        exit(127);
    }
}

static int has_streams(void)
{
    return fcntl(0, F_GETFD) >= 0 && fcntl(1, F_GETFD) >= 0 && fcntl(2, F_GETFD) >= 0;
}

/* Return whether securebits are set. They affect privileges, and the worker cannot read them. */
static int has_own_rules(void)
{
    return prctl(PR_GET_SECUREBITS, 0, 0, 0, 0) != 0;
}

/* Open closed standard streams on /dev/null, so that files opened by the tool do not get their descriptors. */
static void open_streams(void)
{
    int opened;

    while ((opened = open("/dev/null", O_RDWR)) >= 0 && opened <= 2)
        ;
    if (opened > 2)
        close(opened);
}

static int connect_to_server(void)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const char *directory = getenv(RUN_VARIABLE);
    struct ucred other;
    socklen_t length = sizeof other;
    char greeting;
    int connected;

    if (!directory || !*directory)
        directory = RUN_DIRECTORY;
    if ((size_t)snprintf(address.sun_path, sizeof address.sun_path, "%s/" SOCKET, directory) >= sizeof address.sun_path)
        return -1;
    connected = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (connected < 0)
        return -1;
    /* connect() also blocks if a hung server's backlog is full. */
    if (setsockopt(connected, SOL_SOCKET, SO_SNDTIMEO, &PATIENCE, sizeof PATIENCE) ||
        connect(connected, (struct sockaddr *)&address, sizeof address) ||
        getsockopt(connected, SOL_SOCKET, SO_PEERCRED, &other, &length) || other.uid != geteuid() ||
        setsockopt(connected, SOL_SOCKET, SO_RCVTIMEO, &PATIENCE, sizeof PATIENCE) ||
        recv(connected, &greeting, sizeof greeting, 0) != sizeof greeting ||
        setsockopt(connected, SOL_SOCKET, SO_SNDTIMEO, &FOR_EVER, sizeof FOR_EVER) ||
        setsockopt(connected, SOL_SOCKET, SO_RCVTIMEO, &FOR_EVER, sizeof FOR_EVER)) {
        close(connected);
        return -1;
    }
    return connected;
}

/* Return whether a string refers to a file private to this process, as the shell's <(command) does. */
static int is_ours(const char *text)
{
    return strstr(text, "/dev/fd/") || strstr(text, "/proc/self/");
}

/* Pack all strings, NUL-terminated, into one buffer of `size` bytes. Return NULL if a worker cannot use them. */
static char *pack(const char *name, char **arguments, char **environment, uint32_t *argument_count, size_t *size)
{
    char **lists[] = {arguments, environment}, **each, *packed, *end;
    size_t needed = strlen(name) + 1;

    *argument_count = 1;
    *size = 0;
    for (int list = 0; list < 2; list++)
        for (each = lists[list]; *each; each++) {
            if (is_ours(*each))
                return NULL;
            needed += strlen(*each) + 1;
        }
    packed = malloc(needed);
    if (!packed)
        return NULL;
    end = stpcpy(packed, name) + 1;
    for (int list = 0; list < 2; list++)
        for (each = lists[list]; *each; each++) {
            end = stpcpy(end, *each) + 1;
            *argument_count += !list;
        }
    *size = needed;
    return packed;
}

/* Send the request and the file descriptors. Return 0 on success. */
static int hand_over(const char *name, char **arguments, char **environment)
{
    uint32_t head[3];
    size_t size, sent;
    mode_t mask = umask(0);
    char *packed = pack(name, arguments, environment, &head[1], &size);
    int descriptors[4] = {0, 1, 2, open(".", O_PATH | O_DIRECTORY | O_CLOEXEC)};
    union {
        struct cmsghdr header;
        char room[CMSG_SPACE(sizeof descriptors)];
    } control = {0};
    struct iovec parts[2] = {{head, sizeof head}, {packed, size}};
    struct msghdr message = {.msg_iov = parts, .msg_iovlen = 2, .msg_control = &control,
                             .msg_controllen = sizeof control};
    struct cmsghdr *header = CMSG_FIRSTHDR(&message);
    ssize_t now;

    umask(mask);
    if (!packed || descriptors[3] < 0 || size > UINT32_MAX)
        return -1;
    head[0] = size;
    head[2] = mask;
    header->cmsg_level = SOL_SOCKET;
    header->cmsg_type = SCM_RIGHTS;
    header->cmsg_len = CMSG_LEN(sizeof descriptors);
    memcpy(CMSG_DATA(header), descriptors, sizeof descriptors);
    now = sendmsg(server, &message, MSG_NOSIGNAL);
    if (now < (ssize_t)sizeof head)
        return -1;
    for (sent = now - sizeof head; sent < size; sent += now)
        if ((now = send(server, packed + sent, size - sent, MSG_NOSIGNAL)) < 0)
            return -1;
    free(packed);
    close(descriptors[3]);
    return 0;
}

static void watch_signals(void (*handler)(int))
{
    for (size_t at = 0; at < sizeof PASSED_ON / sizeof *PASSED_ON; at++) {
        struct sigaction before, wanted = {.sa_handler = handler};

        /* Signals that the caller ignores stay ignored. */
        if (!sigaction(PASSED_ON[at], NULL, &before) && before.sa_handler != SIG_IGN)
            sigaction(PASSED_ON[at], &wanted, NULL);
    }
}

/* Return the tool's exit code, or a negative value if the tool was not started. */
static int wait_for_result(void)
{
    int32_t code;
    ssize_t got;

    while ((got = recv(server, &code, sizeof code, MSG_WAITALL)) < 0 && errno == EINTR)
        ;
    if (got == sizeof code)
        return code;
    if (arrived) { /* the tool was killed by the forwarded signal, so exit the same way */
        watch_signals(SIG_DFL);
        raise(arrived);
    }
    if (got < 0) /* the worker closed the connection without reading the request */
        return BY_YOURSELF;
    fputs("the process running this command exited unexpectedly; check whether the command took effect\n", stderr);
    return LOST;
}

/* Run the tool in a worker. Return its exit code, or a negative value if no worker ran it. */
static int ask(const char *name, char **arguments, char **environment)
{
    int code = BY_YOURSELF;

    server = connect_to_server();
    if (server < 0)
        return code;
    watch_signals(pass_on);
    if (!hand_over(name, arguments, environment))
        code = wait_for_result();
    watch_signals(SIG_DFL);
    close(server);
    if (arrived && code < 0)
        raise(arrived);
    return code;
}

int main(int argc, char **argv, char **environment)
{
    char script[PATH_MAX], name[NAME_MAX + 1];
    char **arguments = argv + (argc > 0);
    int code = BY_YOURSELF;

    if (find_script(script, sizeof script, name, sizeof name)) {
        fputs("cannot determine where this program is installed: check that /proc is mounted\n", stderr);
        return 127;
    }
    /* If a standard stream is closed, the socket would get its descriptor. */
    if (has_streams() && !has_own_rules())
        code = ask(name, arguments, environment);
    if (code >= 0)
        return code;
    open_streams();
    run(script, name, argc - (argc > 0), arguments);
    fprintf(stderr, "%s: cannot be started by %s: %s\n", name, script, strerror(errno));
    return 127;
}
