package applicationui

import (
	"net/http"

	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// maxCellValues is the number of values that a cell shows. The object's page has all.
const maxCellValues = 3

// fields is the data of a read.
type fields map[string]any

// texts returns the values of a list, or the value of a text that is not empty.
func (f fields) texts(name string) (texts []string) {
	values, isList := f[name].([]any)
	if !isList {
		values = []any{f[name]}
	}
	for _, value := range values {
		if text, _ := value.(string); text != "" {
			texts = append(texts, text)
		}
	}
	return texts
}

// list is the dot of list.html.
type list struct {
	Kind      *kind
	Listing   catalog.Listing
	Rows      []row
	CanCreate bool
}

type row struct {
	Name  string
	Cells []cell // empty if the user may not read the object
}

type cell struct {
	Title, Empty string
	Values       []string
	More         int // values that are left out
	AreEntities  bool
}

func (k *kind) showList(c *page.Context) error {
	var listed struct {
		Keys []string
		Info map[string]fields `json:"key_info"`
	}
	if err := c.ReadList(page.Path(k.folder), nil, &listed); err != nil {
		return err
	}
	labels, err := k.readChoices(c)
	if err != nil {
		return err
	}
	l := &list{Kind: k, Listing: catalog.NewListing(c, listed.Keys), CanCreate: catalog.CanCreate(c, page.Path(k.folder))}
	for _, name := range l.Listing.Names {
		object := listed.Info[name]
		if object == nil && c.Can(page.Need(k.path(name).String(), "read")) {
			if err := c.Read(k.path(name), nil, &object); page.Ignore(err, http.StatusNotFound) != nil {
				return err
			}
		}
		l.Rows = append(l.Rows, row{Name: name, Cells: k.cells(object, labels)})
	}
	title := k.Title
	if k == clients {
		title = "Applications"
	}
	return c.Render(page.View{
		Template: "list", Title: title, Data: l, Found: l.Listing.Matches > 0, Assets: []string{"applications.css"},
	})
}

func (k *kind) cells(object fields, labels choices) (cells []cell) {
	if object == nil {
		return nil
	}
	for _, col := range k.Columns {
		values := object.texts(col.field)
		shown := values[:min(len(values), maxCellValues)]
		for i, value := range shown {
			if label := labels[col.field][value]; label != "" {
				shown[i] = label
			}
		}
		cells = append(cells, cell{
			Title: col.Title, Empty: col.empty, Values: shown, More: len(values) - len(shown),
			AreEntities: col.field == "entity_ids",
		})
	}
	return cells
}
