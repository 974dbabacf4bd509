package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"time"

	"seedlog/cmd/internal/backoff"
)

// operationTimeout is how long anything may take. Waits below it are only measured.
const operationTimeout = 10 * time.Minute

// await repeats try until it succeeds.
func await(ctx context.Context, what string, pause time.Duration, try func() error) error {
	for began, logged := time.Now(), time.Now(); ; {
		if err := try(); err == nil {
			return nil
		} else if time.Since(began) > operationTimeout || !backoff.Sleep(ctx, pause) {
			return fmt.Errorf("waiting for %s: %w", what, cmp.Or(context.Cause(ctx), err))
		} else if time.Since(logged) > 20*time.Second {
			log.Printf("waiting for %s: %v", what, err)
			logged = time.Now()
		}
	}
}
