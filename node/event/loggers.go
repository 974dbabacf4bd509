package event

// RootLogger names the logger whose level is inherited by every logger that has none of its own.
const RootLogger = "root"

// Loggers are the log levels of a running node, which clients read and change through the
// BROKER_LOGGER config resource (KIP-412). Levels have Kafka's names, from TRACE to FATAL. The
// methods may be called concurrently and must not wait.
type Loggers interface {
	// Levels returns the level in effect for each logger.
	Levels() map[string]string
	// SetLevel sets the level of an existing logger. With an empty level, the logger inherits the level of
	// [RootLogger] again.
	SetLevel(logger, level string)
}
