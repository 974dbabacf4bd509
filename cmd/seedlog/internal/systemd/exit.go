package systemd

import (
	"errors"
	"io/fs"
	"slices"
	"syscall"

	"seedlog/cmd/internal/adapter/security/oauth"
	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/node"
	"seedlog/node/quorum"
	"seedlog/storage/checkpoint"
)

// exitConfig is EX_CONFIG of sysexits.h. The unit lists this code in RestartPreventExitStatus.
const exitConfig = 78

// StartFailure takes the error of a node that never served. If only an operator can remove the cause, the result
// has the exit code that prevents a restart. Outside systemd the error is unchanged, because scripts rely on the usual codes.
func StartFailure(err error) error {
	if supervised() && needsOperator(err) {
		return &cli.ExitError{Code: exitConfig, Err: err}
	}
	return err
}

// SettingsFailure is StartFailure for an error in the flags or the settings.
func SettingsFailure(err error) error { return StartFailure(&node.SettingsError{Err: err}) }

// needsOperator reports whether another start would fail with the same error. The result is false for an unknown
// error, because a needless restart does less harm than a node that stays down.
func needsOperator(err error) bool {
	if isAny(err, oauth.ErrUnavailable, syscall.EIO, syscall.ESTALE, syscall.ENFILE, syscall.ENOMEM) {
		return false // even correct settings fail to load during these faults
	}
	var settings *node.SettingsError
	return errors.As(err, &settings) || isAny(err, fs.ErrPermission, syscall.ENOTDIR, checkpoint.ErrDamaged,
		node.ErrNotFormatted, node.ErrRefused,
		quorum.ErrForeign, quorum.ErrCannotJoin, quorum.ErrUnsupported, quorum.ErrSuperseded, quorum.ErrLost, quorum.ErrSnapshot)
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}
