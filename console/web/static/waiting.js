// Polls until an action's preview is ready, then reloads the page.

const PENDING = 202;
let answer;
do answer = await fetch(location.href, { headers: { "x-waits": "1" } }).catch(() => undefined);
while (answer?.status === PENDING);
setTimeout(() => location.reload(), answer?.ok ? 0 : 2000);
