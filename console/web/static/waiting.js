// Loads the page again once it is known what the order leads to, and leaves it alone until then.

const STILL_ASKING = 202;
let answer;
do answer = await fetch(location.href, { headers: { "x-waits": "1" } }).catch(() => undefined);
while (answer?.status === STILL_ASKING);
setTimeout(() => location.reload(), answer?.ok ? 0 : 2000);
