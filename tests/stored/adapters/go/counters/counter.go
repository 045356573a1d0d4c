// Package counters has a grow-only counter. The variable BUG plants a bug in it.
package counters

import (
	"errors"
	"os"
)

type Counter struct {
	node   int
	totals map[int]int64
}

func New(node int) *Counter { return &Counter{node, map[int]int64{}} }

func (counter *Counter) Increment(amount int64) *Counter {
	counter.totals[counter.node] += amount
	return counter
}

func (counter *Counter) Merge(other *Counter) error {
	bug := os.Getenv("BUG")
	if bug == "error" {
		return errors.New("planted")
	}
	if bug == "panic" {
		panic("planted")
	}
	for node, total := range other.totals {
		if total > counter.totals[node] || bug == "overwrites" {
			counter.totals[node] = total
		}
	}
	return nil
}

func (counter *Counter) Sum() (sum int64) {
	for _, total := range counter.totals {
		sum += total
	}
	return sum
}
