package pki

import (
	"reflect"
	"testing"
)

// The cache of issuers relies on this, also for fields that are added later.
func TestCloneOfAnIssuerHasAllStoredFieldsAndSharesNoList(t *testing.T) {
	var original issuer
	var lists [][]int
	fields := reflect.ValueOf(&original).Elem()
	for _, f := range reflect.VisibleFields(fields.Type()) {
		switch v := fields.FieldByIndex(f.Index); {
		case !f.IsExported():
		case v.CanInt():
			v.SetInt(1)
		case v.Kind() == reflect.String:
			v.SetString("text")
		case v.Kind() == reflect.Bool:
			v.SetBool(true)
		case f.Name == "DER":
			v.SetBytes([]byte{1})
		default:
			v.Set(reflect.ValueOf(list{"text"}))
			lists = append(lists, f.Index)
		}
	}
	clone := original.clone()
	if !reflect.DeepEqual(clone, &original) {
		t.Errorf("got %+v, want %+v", clone, &original)
	}
	for _, index := range lists {
		if reflect.ValueOf(clone).Elem().FieldByIndex(index).Pointer() == fields.FieldByIndex(index).Pointer() {
			t.Errorf("the clone shares the list %s", fields.Type().FieldByIndex(index).Name)
		}
	}
}
