// A program with a vector clock that no other package can import.
package main

type clock map[string]uint64

func (own clock) merge(other clock) {
	for actor, counter := range other {
		if counter > own[actor] {
			own[actor] = counter
		}
	}
}

func (own clock) descends(other clock) bool {
	for actor, counter := range other {
		if counter > own[actor] {
			return false
		}
	}
	return true
}

func main() { panic("a check must not start the program") }
