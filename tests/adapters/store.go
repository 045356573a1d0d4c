package main

import (
	"fmt"
	"os"
)

var bug = os.Getenv("BUG")

type dots map[string]bool

type store struct {
	node   string
	seen   dots
	values map[string]string
}

func (s *store) reconcile(key, value string, contexts []dots) {
	fmt.Println("noise")
	if bug == "throws" && len(s.values) > 0 {
		panic("planted")
	}
	for _, covered := range contexts {
		for dot := range covered {
			delete(s.values, dot)
			s.seen[dot] = true
		}
	}
	dot := fmt.Sprint(s.node, ":", len(s.seen))
	s.seen[dot] = true
	if bug != "ascii" || len([]rune(value)) == len(value) {
		s.values[dot] = value
	}
}

func (s *store) read() (values []string) {
	for _, value := range s.values {
		values = append(values, value)
	}
	return
}

func (s *store) context() dots {
	if bug == "shares" {
		return s.seen
	}
	own := dots{}
	for dot := range s.seen {
		own[dot] = true
	}
	return own
}

func (s *store) merge(key string, theirs store) error {
	for dot := range theirs.seen {
		if value, isCurrent := theirs.values[dot]; !isCurrent {
			delete(s.values, dot)
		} else if !s.seen[dot] {
			s.values[dot] = value
		}
		s.seen[dot] = true
		delete(theirs.values, dot)
	}
	return nil
}

var Adapter = map[string]any{
	"model": "siblings", "edition": 2, "max_keys": 1,
	"new":       func(node string) store { return store{node, dots{}, map[string]string{}} },
	"write":     func(s *store, key, value string, context dots) { s.reconcile(key, value, []dots{context}) },
	"reconcile": (*store).reconcile,
	"read":      (*store).read,
	"context":   (*store).context,
	"state":     func(s *store) *store { return s },
	"merge":     (*store).merge,
}
