package bucket

import (
	"errors"
	"fmt"

	"seedlog/clock/task"
	"seedlog/disk/objstore"
)

// ErrNoConditions means that the store accepts writes whose condition does not hold, or refuses conditions.
var ErrNoConditions = errors.New("the object store does not support conditional writes (If-Match and If-None-Match), which tiered storage needs")

// Probe checks that the store honours If-Match and If-None-Match, and allows listings and deletions. name must
// be unique to the caller. The probe object is kept, so that a late request of an earlier probe cannot change
// the result.
func Probe(t *task.T, s objstore.Store, name string, entropy func([]byte)) error {
	key := ProbePrefix + name
	put := func(cond objstore.Condition) (objstore.Version, error) {
		body := make([]byte, 16)
		entropy(body)
		v, err := s.Put(t, key, objstore.Bytes(body), cond, t.Now().Add(RequestTimeout))
		if errors.Is(err, objstore.ErrUnsupported) && cond != (objstore.Condition{}) {
			err = fmt.Errorf("%w: %v", ErrNoConditions, err)
		}
		return v, err
	}
	refuses := func(header string, cond objstore.Condition) error {
		_, err := put(cond)
		if err == nil {
			return fmt.Errorf("%w: it ignores %s", ErrNoConditions, header)
		} else if errors.Is(err, objstore.ErrPrecondition) {
			return nil
		}
		return err
	}
	first, err := put(objstore.Condition{})
	if err != nil {
		return err
	}
	if err := refuses("If-None-Match", objstore.IfAbsent()); err != nil {
		return err
	}
	if _, err := put(objstore.IfVersion(first)); err != nil {
		return fmt.Errorf("a write with If-Match and the current ETag failed: %w", err)
	}
	if err := refuses("If-Match", objstore.IfVersion(first)); err != nil {
		return err
	}
	if _, _, err := s.List(t, key, "", t.Now().Add(RequestTimeout)); err != nil {
		return err
	}
	return s.Delete(t, key+".absent", t.Now().Add(RequestTimeout))
}
