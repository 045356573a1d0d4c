//go:build ignore

// A vector clock whose merge works in place. Write your own with: sibcheck init --library adapter.go --model clock
package main

type Clock map[string]uint64

func (clock Clock) Merge(other Clock) {
	for actor, counter := range other {
		if counter > clock[actor] {
			clock[actor] = counter
		}
	}
}

func (clock Clock) Descends(other Clock) bool {
	for actor, counter := range other {
		if counter > clock[actor] {
			return false
		}
	}
	return true
}

var Adapter = map[string]any{
	"model":         "clock",
	"new":           func() Clock { return Clock{} },
	"increment":     func(clock Clock, actor string) { clock[actor]++ },
	"merge":         Clock.Merge,
	"descends":      Clock.Descends,
	"from_counters": func(counters Clock) Clock { return counters },
}
