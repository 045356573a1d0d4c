// A vector clock that is its own host: go build host.go && sibcheck check --library ./host
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"runtime/debug"
)

type clock map[string]uint64

func merge(a, b clock) clock {
	for actor, counter := range b {
		if counter > a[actor] {
			a[actor] = counter
		}
	}
	return a
}

func compare(a, b clock) string {
	before, after := false, false
	for actor := range merge(merge(clock{}, a), b) {
		before, after = before || a[actor] < b[actor], after || a[actor] > b[actor]
	}
	switch {
	case before && after:
		return "concurrent"
	case before:
		return "before"
	case after:
		return "after"
	}
	return "equal"
}

// The adapter. What follows it is the same for every library.
var contract = map[string]any{"model": "clock", "functions": []string{"new", "increment", "merge", "compare"}}
var functions = map[string]func(a []any) any{
	"new":       func(a []any) any { return clock{} },
	"copy":      func(a []any) any { return merge(clock{}, a[0].(clock)) },
	"increment": func(a []any) any { a[0].(clock)[a[1].(string)]++; return a[0] },
	"merge":     func(a []any) any { return merge(a[0].(clock), a[1].(clock)) },
	"compare":   func(a []any) any { return compare(a[0].(clock), a[1].(clock)) },
}

var variables = map[float64]any{}

// execute makes the calls of one request, up to the first that panics.
func execute(calls [][3]any) (response map[string]any) {
	results, at := []json.RawMessage{}, 0
	defer func() {
		response = map[string]any{"results": results}
		if cause := recover(); cause != nil {
			response["error"] = map[string]any{"call": at, "message": fmt.Sprint(cause), "traceback": string(debug.Stack())}
		}
	}()
	for at = range calls {
		name, target, arguments := calls[at][0].(string), calls[at][1], calls[at][2].([]any)
		for i, argument := range arguments {
			switch argument := argument.(type) {
			case float64:
				arguments[i] = variables[argument]
			case []any:
				arguments[i] = argument[0]
			}
		}
		result := functions[name](arguments)
		if variable, ok := target.(float64); ok {
			variables[variable] = result
		} else if target == true {
			encoded, err := json.Marshal(result)
			if err != nil {
				panic(err)
			}
			results = append(results, encoded)
		}
	}
	return
}

func main() {
	requests, responses := json.NewDecoder(os.Stdin), json.NewEncoder(os.NewFile(3, "responses"))
	for response := contract; responses.Encode(response) == nil; {
		var calls [][3]any
		if requests.Decode(&calls) != nil {
			return
		}
		response = execute(calls)
	}
}
