package simdisk

import "seedlog/disk"

// SetDescriptorLimit limits how many files each process may have open; 0 is no limit.
func (d *Disk) SetDescriptorLimit(n int) { d.descriptorLimit = n }

// ExhaustDescriptors sets whether all calls that need a file descriptor fail.
func (d *Disk) ExhaustDescriptors(on bool) { d.noDescriptors = on }

// DescriptorLimit implements disk.DescriptorLimiter.
func (m *Mount) DescriptorLimit() int { return m.d.descriptorLimit }

// descriptor returns disk.ErrTooManyFiles if a call on path cannot get a file descriptor, because the limit is
// reached or a fault is injected.
func (m *Mount) descriptor(path string) error {
	d := m.d
	if d.noDescriptors || (d.descriptorLimit > 0 && len(m.files) >= d.descriptorLimit) {
		d.faults[TooManyFiles].fired++
	} else if !d.fires(TooManyFiles, path) {
		return nil
	}
	d.effective(TooManyFiles)
	return disk.ErrTooManyFiles
}
