package fsm

// The heirs are told (F12).
const maxLife, Hold = 1, "a pledge"
