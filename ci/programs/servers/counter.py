"""A durable counter over HTTP. With a URL, it is the client. The length of a file is the sum."""
import http.server, json, os, subprocess, sys, threading, time, urllib.request

while sys.argv[1:]:
    print(json.dumps({"type": "invoke", "f": "add", "value": 1}))
    value = int(urllib.request.urlopen(sys.argv[1], b"", timeout=2).read())
    print(json.dumps({"type": "ok", "f": "add", "value": value}))
    time.sleep(0.1)


class Handler(http.server.BaseHTTPRequestHandler):
    def handle(self):
        try:
            super().handle()
        except ConnectionError:
            pass

    def do_POST(self):
        with lock:
            os.write(tally, b"|")
            os.fsync(tally)
            body = b"%d" % os.fstat(tally).st_size
        self.send_response(200)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)


subprocess.run(["touch", "tally"], check=True)
tally, lock = os.open("tally", os.O_WRONLY | os.O_APPEND), threading.Lock()
http.server.ThreadingHTTPServer(("", 7000), Handler).serve_forever()
