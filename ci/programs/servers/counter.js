// The counter of counter.py, in Node.js.
const fs = require("fs/promises"), http = require("http"), timers = require("timers/promises");

async function ask(url) {
    for (;; await timers.setTimeout(100)) {
        console.log(JSON.stringify({ type: "invoke", f: "add", value: 1 }));
        const response = await fetch(url, { method: "POST", signal: AbortSignal.timeout(2000) });
        console.log(JSON.stringify({ type: "ok", f: "add", value: await response.json() }));
    }
}

async function serve() {
    const tally = await fs.open("tally", "a");
    let last = Promise.resolve();
    const add = async (response) => {
        await tally.write("|");
        await tally.sync();
        response.end(`${(await tally.stat()).size}`);
    };
    http.createServer((_, response) => (last = last.then(() => add(response)))).listen(7000);
}

process.argv[2] ? ask(process.argv[2]) : serve();
