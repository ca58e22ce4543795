package tidy_test

import (
	"go/ast"
	"go/constant"
	"go/types"
)

// checkGates checks rule 31: every gate in fsm/core lies above MinLevel and not above Level.
func (h *repository) checkGates() {
	p := h.packages[module+"/fsm/core"]
	if p == nil {
		return
	}
	for _, f := range p.product() {
		ast.Inspect(f.syntax, func(n ast.Node) bool {
			id, _ := n.(*ast.Ident)
			gate, ok := p.info.Defs[id].(*types.Const)
			if !ok || types.TypeString(gate.Type(), types.RelativeTo(gate.Pkg())) != "Gate" {
				return true
			}
			value := func(name string) int64 {
				v, _ := constant.Int64Val(gate.Pkg().Scope().Lookup(name).(*types.Const).Val())
				return v
			}
			switch level := value(id.Name); {
			case level <= value("MinLevel"):
				h.report(f, id.Pos(), 31, "gate %s is open at every supported level: delete it and the old behaviour", id.Name)
			case level > value("Level"):
				h.report(f, id.Pos(), 31, "gate %s never opens: raise Level", id.Name)
			}
			return true
		})
	}
}
