package fault

import (
	"fmt"
	"math/rand/v2"
	"time"

	"seedlog/scenarios/harness"
)

// two returns two different servers, chosen at random.
func (p *Plan) two(rng *rand.Rand) (a, b *harness.Server) {
	victims := p.victims()
	i := rng.IntN(len(victims))
	j := (i + 1 + rng.IntN(len(victims)-1)) % len(victims)
	return victims[i], victims[j]
}

// disconnectPair breaks the link between two brokers, one way or both.
func (p *Plan) disconnectPair(rng *rand.Rand) (fired, effective bool) {
	a, b := p.two(rng)
	net := p.Run.World.Net
	net.Partition(a.Name, b.Name)
	if rng.IntN(2) == 0 {
		net.Partition(b.Name, a.Name)
	}
	p.After(harness.LogUniform(rng, 50*time.Millisecond, 15*time.Second), func() {
		net.Heal(a.Name, b.Name)
		net.Heal(b.Name, a.Name)
	})
	return true, a.Up() && b.Up()
}

// staleDNS makes one node resolve another's name to a third address, or to its own. Its connections to that
// node are reset, so that it dials while the name is wrong.
//
// In half of the cases, all nodes resolve the active controller's name wrongly instead, and keep their connections. The controller
// then stays, and only a new connection goes astray, such as that of a node that joins the quorum.
func (p *Plan) staleDNS(rng *rand.Rand) (fired, effective bool) {
	a, b := p.two(rng)
	net := p.Run.World.Net
	wrong := p.PickServer(rng)
	misled := []*harness.Server{a}
	if controller := p.Run.Cluster.Controller(); controller != nil && rng.IntN(2) == 0 {
		misled, b = p.Run.Servers, controller
	} else {
		net.ResetAll(a.Name, b.Name)
	}

	for _, s := range misled {
		net.Misresolve(s.Name, b.Name, wrong.Name)
		p.After(harness.LogUniform(rng, 50*time.Millisecond, 15*time.Second), func() { net.Misresolve(s.Name, b.Name, b.Name) })
	}
	return true, a.Up() && wrong != b
}

// swapAddresses makes the names of two nodes lead to each other, as when restarted pods exchange their addresses.
// Clients are spared: one that has reached the wrong broker cannot tell, and keeps that connection.
func (p *Plan) swapAddresses(rng *rand.Rand) (fired, effective bool) {
	a, b := p.two(rng)
	net := p.Run.World.Net
	for _, s := range p.Run.Servers {
		from := s.Name
		net.Misresolve(from, a.Name, b.Name)
		net.Misresolve(from, b.Name, a.Name)
		net.ResetAll(from, a.Name)
		net.ResetAll(from, b.Name)
		p.After(harness.LogUniform(rng, 50*time.Millisecond, 5*time.Second), func() { // each machine has its own DNS cache
			net.Misresolve(from, a.Name, a.Name)
			net.Misresolve(from, b.Name, b.Name)
		})
	}
	return true, a.Up() || b.Up()
}

// isolate blocks the traffic between one broker and all other nodes, in one direction or both. Clients may
// still reach the broker.
func (p *Plan) isolate(rng *rand.Rand) (fired, effective bool) {
	s := p.PickServer(rng)
	if k := rng.IntN(2); k == 0 {
		if leader := p.Run.Cluster.Controller(); leader != nil {
			s = leader
		}
	}
	p.isolateServer(s, rng)
	return true, s.Up()
}

func (p *Plan) isolateServer(s *harness.Server, rng *rand.Rand) {
	how := rng.IntN(3)
	net := p.Run.World.Net
	for _, o := range p.Run.Servers {
		if o == s {
			continue
		}
		if how != 1 {
			net.Partition(s.Name, o.Name)
		}
		if how != 0 {
			net.Partition(o.Name, s.Name)
		}
	}
	p.After(harness.LogUniform(rng, 100*time.Millisecond, 20*time.Second), func() {
		for _, o := range p.Run.Servers {
			net.Heal(s.Name, o.Name)
			net.Heal(o.Name, s.Name)
		}
	})
}

func (p *Plan) clogBrokers(rng *rand.Rand) (fired, effective bool) {
	a, b := p.two(rng)
	p.Run.World.Net.Clog(a.Name, b.Name)
	p.After(harness.LogUniform(rng, 50*time.Millisecond, 15*time.Second), func() { p.Run.World.Net.Heal(a.Name, b.Name) })
	return true, a.Up() && b.Up()
}

// victim returns the machine of a random client.
func (p *Plan) victim(rng *rand.Rand) string {
	return fmt.Sprintf("client%d", 1+rng.IntN(max(1, p.Run.ClientCount)))
}

func (p *Plan) partition(rng *rand.Rand) (fired, effective bool) {
	a, b := p.victim(rng), p.PickServer(rng).Name
	if rng.IntN(2) == 0 {
		a, b = b, a
	}
	both := rng.IntN(2) == 0
	net := p.Run.World.Net
	net.Partition(a, b)
	if both {
		net.Partition(b, a)
	}
	p.After(harness.LogUniform(rng, 50*time.Millisecond, 15*time.Second), func() {
		net.Heal(a, b)
		net.Heal(b, a)
	})
	return true, true
}

func (p *Plan) clog(rng *rand.Rand) (fired, effective bool) {
	a, b := p.victim(rng), p.PickServer(rng).Name
	if rng.IntN(2) == 0 {
		a, b = b, a
	}
	net := p.Run.World.Net
	net.Clog(a, b)
	p.After(harness.LogUniform(rng, 50*time.Millisecond, 15*time.Second), func() { net.Heal(a, b) })
	return true, true
}

func (p *Plan) reset(*rand.Rand) (fired, effective bool) {
	ok := p.Run.World.Net.ResetOne()
	return ok, ok
}

func (p *Plan) halfOpen(*rand.Rand) (fired, effective bool) {
	ok := p.Run.World.Net.HalfOpenOne()
	return ok, ok
}

func (p *Plan) stallReader(rng *rand.Rand) (fired, effective bool) {
	ok := p.Run.World.Net.StallOne(harness.LogUniform(rng, 100*time.Millisecond, 8*time.Second))
	return ok, ok
}
