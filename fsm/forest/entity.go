package forest

import "github.com/tokengrove/grove/fsm/token"

// Login returns the login and the entities of the token, without the origin; see Trail.
func (t Token) Login() token.Login {
	d := t.forest.properties.at(t.forest.nodes.get(t.ref).properties).login()
	return d.login()
}

// InheritEntities copies the entities of each root to those of its descendants that have neither a
// login nor an entity, and returns the number of changed tokens. It reads all tokens. The result
// does not depend on their order.
func (f *Forest) InheritEntities() (changed int) {
	var pending []Ref
	for root := range f.nodes.refs {
		if f.nodes.detail(root).links.child == 0 || f.Parent(root) != 0 || f.nodes.get(root).state == Orphaning {
			continue
		}
		inherited := f.Token(root).Login().ForChild("")
		if inherited.IsZero() {
			continue
		}
		pending = append(pending, root)
		for len(pending) > 0 {
			r := pending[len(pending)-1]
			pending = pending[:len(pending)-1]
			if f.Token(r).Login().IsZero() {
				f.setLogin(r, inherited)
				changed++
			}
			child := f.nodes.detail(r).links.child
			for child != 0 && f.Parent(child) != 0 { // the children of an orphaning token are roots
				pending = append(pending, child)
				child = f.nodes.detail(child).links.older
			}
		}
	}
	return changed
}

func (f *Forest) setLogin(r Ref, l token.Login) {
	rec := f.Record(r)
	rec.Login = l
	f.replaceProperties(r, &rec)
}

// SetLoginData replaces the data that the login method of a token gets at a renewal. It ignores
// data that names another role, because quotas have counted the token for its present role.
func (f *Forest) SetLoginData(r Ref, data string) {
	l := f.Token(r).Login()
	if l.Mount == "" || l.Data == data || l.Role() != (token.Login{Data: data}).Role() {
		return
	}
	l.Data = data
	f.setLogin(r, l)
}
