// Checks a history with Porcupine: main register|kv|versioned|mutex FILE. The exit code is 0 or 1.
package main

import (
	"bufio"
	"encoding/json"
	"os"

	"github.com/anishathalye/porcupine"
)

type event struct {
	Type, F, Key, Err string
	Process, Version  int
	Value, Expected   any
}

type versioned struct {
	value   any
	version int
}

// A response of type info is a timeout, and ends after all other events.
func step(state, input, output any) (bool, any) {
	request, response := input.(*event), output.(*event)
	unknown := response.Type == "info"
	if held, ok := state.(versioned); ok {
		if request.F == "get" {
			return held == versioned{response.Value, response.Version}, state
		} else if request.Version == held.version {
			return unknown || response.Err == "OK", versioned{request.Value, held.version + 1}
		}
		return unknown || response.Err == "ErrVersion", state
	}
	switch request.F {
	case "read", "get":
		return state == response.Value, state
	case "append":
		return true, state.(string) + request.Value.(string)
	case "acquire", "release":
		return unknown || state != request.F, request.F
	case "cas":
		if state != request.Expected {
			return unknown, state
		}
	}
	return true, request.Value
}

func byKey(all []porcupine.Operation) (parts [][]porcupine.Operation) {
	keys := map[string][]porcupine.Operation{}
	for _, operation := range all {
		key := operation.Input.(*event).Key
		keys[key] = append(keys[key], operation)
	}
	for _, part := range keys {
		parts = append(parts, part)
	}
	return
}

func main() {
	file, err := os.Open(os.Args[2])
	if err != nil {
		panic(err)
	}
	var all []porcupine.Operation
	open, decoder := map[int]porcupine.Operation{}, json.NewDecoder(bufio.NewReader(file))
	for at := int64(0); decoder.More(); at++ {
		next := new(event)
		if err := decoder.Decode(next); err != nil {
			panic(err)
		}
		if operation := open[next.Process]; next.Type == "invoke" {
			open[next.Process] = porcupine.Operation{Input: next, Call: at}
		} else if next.Type == "ok" || next.Type == "info" && next.F != "read" && next.F != "get" {
			if operation.Output, operation.Return = next, at; next.Type == "info" {
				operation.Return += 1 << 40
			}
			all = append(all, operation)
		}
	}
	initial := map[string]any{"kv": "", "versioned": versioned{}, "mutex": "release"}[os.Args[1]]
	if !porcupine.CheckOperations(porcupine.Model{Init: func() any { return initial }, Step: step, Partition: byKey}, all) {
		os.Exit(1)
	}
}
