// Package misc tests the import order. It does nothing. Do not call it.
package misc
