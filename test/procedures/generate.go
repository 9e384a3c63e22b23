package procedures

import (
	"maps"
	"math/rand/v2"
	"slices"
)

// The steps of a random sequence and of a tour of pairs, before the epilogue.
const randomSteps, tourSteps = 6, 12

func pick[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }

// random returns the sequence of a seed. About every third step has a mistake.
func (c catalog) random(seed uint64) sequence {
	random := rand.New(rand.NewPCG(seed, 0))
	s := sequence{layout: pick(random, []layout{combined, dedicated}), seed: seed}
	var at state
	for len(s.steps) < randomSteps {
		// Choosing a goal and then its prerequisites makes a failback as likely as a restart.
		for _, p := range c.route(at, pick(random, c)) {
			next := step{procedure: p}
			if len(p.mistakes) > 0 && random.IntN(3) == 0 {
				next.mistake = pick(random, p.mistakes)
			}
			s.steps, at = append(s.steps, next), p.after(at)
		}
	}
	return c.withEpilogue(s, at)
}

// withEpilogue makes the other replicas and the standby serve the applications, which exposes what they lack.
func (c catalog) withEpilogue(s sequence, at state) sequence {
	for _, name := range []string{"upgrade", "move-leaders", "move-leaders", "failover"} {
		if p := c.find(name); p.possible(at) {
			s.steps, at = append(s.steps, step{procedure: p}), p.after(at)
		}
	}
	return s
}

// explore yields each state that can be reached, with a shortest path to it. Near states come first.
func (c catalog) explore(from state) func(yield func(state, []*procedure) bool) {
	return func(yield func(state, []*procedure) bool) {
		paths := map[state][]*procedure{from: {}}
		for queue := []state{from}; len(queue) > 0; queue = queue[1:] {
			at := queue[0]
			if !yield(at, paths[at]) {
				return
			}
			for _, p := range c {
				if next := p.after(at); p.possible(at) && paths[next] == nil {
					paths[next] = slices.Concat(paths[at], []*procedure{p})
					queue = append(queue, next)
				}
			}
		}
	}
}

// route returns a shortest path that ends with goal, or nil.
func (c catalog) route(from state, goal *procedure) []*procedure {
	for at, path := range c.explore(from) {
		if goal.possible(at) {
			return slices.Concat(path, []*procedure{goal})
		}
	}
	return nil
}

func pairName(first, second *procedure) string { return first.name + " " + second.name }

// pairs maps each ordered pair of procedures that can follow each other to a shortest path that ends with it.
func (c catalog) pairs() map[string][]*procedure {
	all, seen := map[string][]*procedure{}, map[[2]*procedure]bool{}
	for at, path := range c.explore(state{}) {
		for _, first := range c {
			if !first.possible(at) {
				continue
			}
			between := first.after(at)
			for _, second := range c {
				pair := [2]*procedure{first, second}
				if second.possible(between) && !seen[pair] {
					seen[pair] = true
					all[pairName(first, second)] = slices.Concat(path, pair[:])
				}
			}
		}
	}
	return all
}

func (s sequence) pairs() (names []string) {
	for i := 1; i < len(s.steps); i++ {
		names = append(names, pairName(s.steps[i-1].procedure, s.steps[i].procedure))
	}
	return names
}

// tour returns a sequence that chains some of the open pairs, so that most pairs cost one step.
func (c catalog) tour(open map[string][]*procedure, seed uint64) sequence {
	random := rand.New(rand.NewPCG(seed, 0))
	s := sequence{layout: pick(random, []layout{combined, dedicated}), seed: seed}
	var at state
	for _, p := range open[pick(random, slices.Sorted(maps.Keys(open)))] {
		s.steps, at = append(s.steps, step{procedure: p}), p.after(at)
	}
	for len(s.steps) < tourSteps {
		last, covered := s.steps[len(s.steps)-1].procedure, s.pairs()
		candidates := slices.DeleteFunc(slices.Clone(c), func(p *procedure) bool {
			return !p.possible(at) || open[pairName(last, p)] == nil || slices.Contains(covered, pairName(last, p))
		})
		if len(candidates) == 0 {
			break
		}
		p := pick(random, candidates)
		s.steps, at = append(s.steps, step{procedure: p}), p.after(at)
	}
	return c.withEpilogue(s, at)
}
