//go:build ignore

package main

import "example.test/project/counters"

var Adapter = map[string]any{
	"model": "counter", "edition": 2, "delivery": "causal", "max_replicas": 4,
	"new":       counters.New,
	"increment": (*counters.Counter).Increment,
	"apply":     (*counters.Counter).Merge,
	"state":     func(counter *counters.Counter) *counters.Counter { return counter },
	"merge":     (*counters.Counter).Merge,
	"read":      (*counters.Counter).Sum,
	"transaction": func(counter *counters.Counter, body func()) *counters.Counter {
		body()
		return counter
	},
}
