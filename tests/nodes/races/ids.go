// Ids from a goroutine for each request. The argument is "racy" or "locked".
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"sync"
)

type message struct {
	Src  string         `json:"src"`
	Dest string         `json:"dest"`
	Body map[string]any `json:"body"`
}

var (
	lock sync.Mutex
	last int64
)

func nextID() int64 {
	if os.Args[1] == "locked" {
		lock.Lock()
		defer lock.Unlock()
	}
	number := last + 1
	log.Println("issuing", number)
	last = number
	return number
}

func handle(request message) {
	body := map[string]any{"type": fmt.Sprint(request.Body["type"], "_ok"), "in_reply_to": request.Body["msg_id"]}
	switch request.Body["type"] {
	case "init":
	case "generate":
		body["id"] = fmt.Sprint(request.Dest, "-", nextID())
	default:
		body["type"], body["code"] = "error", 10
	}
	if err := json.NewEncoder(os.Stdout).Encode(message{request.Dest, request.Src, body}); err != nil {
		log.Fatal(err)
	}
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var request message
		if err := json.Unmarshal(lines.Bytes(), &request); err != nil {
			log.Fatal(err)
		}
		log.Println("received", lines.Text())
		go handle(request)
	}
}
