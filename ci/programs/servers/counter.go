// The counter of counter.py, in Go.
package main

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"sync"
	"time"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	for client := (http.Client{Timeout: 2 * time.Second}); len(os.Args) > 1; time.Sleep(time.Second / 10) {
		fmt.Println(`{"type":"invoke","f":"add","value":1}`)
		sum := must(io.ReadAll(must(client.Post(os.Args[1], "", nil)).Body))
		fmt.Printf(`{"type":"ok","f":"add","value":%s}`+"\n", sum)
	}

	var mutex sync.Mutex
	tally := must(os.OpenFile("tally", os.O_WRONLY|os.O_CREATE|os.O_APPEND|os.O_SYNC, 0o600))
	log.Fatal(http.ListenAndServe(":7000", http.HandlerFunc(func(response http.ResponseWriter, _ *http.Request) {
		mutex.Lock()
		defer mutex.Unlock()
		must(tally.WriteString("|"))
		fmt.Fprint(response, must(tally.Stat()).Size())
	})))
}
