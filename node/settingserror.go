package node

// SettingsError means that a node cannot start with its settings, or with a resource that they name, such as a
// key store.
type SettingsError struct{ Err error }

func (e *SettingsError) Error() string { return e.Err.Error() }
func (e *SettingsError) Unwrap() error { return e.Err }

// inSettings wraps err in a SettingsError, unless err is nil.
func inSettings(err error) error {
	if err == nil {
		return nil
	}
	return &SettingsError{err}
}
