package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"sync"
	"time"
)

// patience is how long anything may take. Waits below it are only measured.
const patience = 10 * time.Minute

// await repeats try until it succeeds.
func await(ctx context.Context, what string, pause time.Duration, try func() error) error {
	for began, logged := time.Now(), time.Now(); ; {
		if err := try(); err == nil {
			return nil
		} else if time.Since(began) > patience || !sleep(ctx, pause) {
			return fmt.Errorf("waiting for %s: %w", what, cmp.Or(context.Cause(ctx), err))
		} else if time.Since(logged) > 20*time.Second {
			log.Printf("waiting for %s: %v", what, err)
			logged = time.Now()
		}
	}
}

// sleep reports whether ctx still lasts.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

// together calls f at once for each number below n, and returns one of the errors.
func together(n int, f func(int) error) error {
	errs := make([]error, n)
	var running sync.WaitGroup
	for i := range n {
		running.Go(func() { errs[i] = f(i) })
	}
	running.Wait()
	return cmp.Or(errs...)
}
