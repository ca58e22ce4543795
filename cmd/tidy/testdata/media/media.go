// Package media tests the limit of methods. It does nothing. Do not call it.
package media

type Many[T any] struct{}

func (Many[T]) A()  {}
func (*Many[T]) B() {}
func (*Many[U]) C() {}

type Few struct{}

func (Few) A() {}
func (Few) B() {}
