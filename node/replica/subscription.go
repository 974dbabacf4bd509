package replica

// This file lets fetch sessions and fetchers follow a watch list. [Purgatory] has the overview.

// Subscriber is notified of every [Purgatory.Check] of a watch list. Fetch sessions and replica
// fetchers subscribe to their partitions, so that a request visits only those that changed.
type Subscriber interface {
	// Changed is called with the lock of the list held. It may lock a partition or a log and must
	// not wait. It returns false to end the subscription.
	Changed() (keep bool)
}

// Subscription is a Subscriber's place on one watch list. One task at a time may use it. The zero
// value is on no list.
type Subscription struct {
	list       *Watchers
	subscriber Subscriber // nil once the subscription has left the list; guarded by list.mu
	at         int        // index in list.subscriptions; under list.mu
}

// Subscribe puts the subscription on w, and takes it off any other list. To miss no change, subscribe first
// and read the state afterwards.
func (s *Subscription) Subscribe(w *Watchers, to Subscriber) {
	if s.list != w {
		s.Cancel()
		s.list = w
	}
	w.mu.Lock()
	if s.subscriber == nil {
		s.at = len(w.subscriptions)
		w.subscriptions = append(w.subscriptions, s)
	}
	s.subscriber = to
	w.mu.Unlock()
}

// Cancel ends the subscription. No notification is in progress when it returns.
func (s *Subscription) Cancel() {
	w := s.list
	if w == nil {
		return
	}
	w.mu.Lock()
	if s.subscriber != nil {
		w.unsubscribe(s)
	}
	w.mu.Unlock()
	s.list = nil
}

// unsubscribe removes s from the list; mu is held.
func (w *Watchers) unsubscribe(s *Subscription) {
	last := len(w.subscriptions) - 1
	moved := w.subscriptions[last]
	w.subscriptions[s.at] = moved
	moved.at = s.at
	w.subscriptions[last] = nil
	w.subscriptions = w.subscriptions[:last]
	s.subscriber = nil
}

// notify calls every subscriber; mu is held.
func (w *Watchers) notify() {
	for i := len(w.subscriptions) - 1; i >= 0; i-- {
		if s := w.subscriptions[i]; !s.subscriber.Changed() {
			w.unsubscribe(s)
		}
	}
}
