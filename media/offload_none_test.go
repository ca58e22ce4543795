//go:build !e2e

package media

// useKernel does nothing, because the kernel relay needs root. With the tag e2e, the same tests run against the kernel.
func (w *world) useKernel(*Config) (stop func()) { return func() {} }
