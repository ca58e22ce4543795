package media

func (Few) ForTests() {}
