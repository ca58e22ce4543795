//go:build !plants

package plant

// On reports whether a bug is planted. Without the build tag plants, it is always false.
func On(Bug) bool { return false }
