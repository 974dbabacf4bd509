package monitor

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"seedlog/clock/task"
)

// heldSecondsMax keeps a measurement within the server's write timeout.
const heldSecondsMax = 50

// heldLocks serves how long the busiest mutex of each class was held during the requested seconds. Go's mutex profile shows only
// the waiting, of which a machine with few cores has little.
func heldLocks(timer *task.LockTimer) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		seconds, err := strconv.Atoi(cmp.Or(r.FormValue("seconds"), "30"))
		if err != nil || seconds < 1 || seconds > heldSecondsMax {
			http.Error(w, fmt.Sprintf("seconds must be from 1 to %d", heldSecondsMax), http.StatusBadRequest)
			return
		}
		if !timer.Start() {
			http.Error(w, "another request is measuring the locks", http.StatusConflict)
			return
		}
		select {
		case <-time.After(time.Duration(seconds) * time.Second):
		case <-r.Context().Done():
		}

		fmt.Fprintln(w, "seconds-held locks class")
		for _, use := range timer.Stop() {
			fmt.Fprintf(w, "%.6f %d %s\n", use.Held.Seconds(), use.Locks, use.Class)
		}
	}
}
