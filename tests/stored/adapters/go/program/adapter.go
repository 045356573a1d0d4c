//go:build ignore

package main

var Adapter = map[string]any{
	"model": "clock", "edition": 2,
	"new":           func() clock { return clock{} },
	"increment":     func(own clock, actor string) { own[actor]++ },
	"merge":         clock.merge,
	"descends":      clock.descends,
	"from_counters": func(counters clock) clock { return counters },
}
