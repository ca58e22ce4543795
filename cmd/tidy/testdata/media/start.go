package media

import (
	"sync"
	"time"
)

func start(all *sync.WaitGroup, work func(), contained func(func())) {
	go work()
	all.Go(work)
	time.AfterFunc(time.Second, work)
	go contained(work)
}
