package rdb

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/evald/evald/engine/attribute"
)

func protectedList() Attributes { return NoAttributes().With(attribute.Protection, nil) }

func TestAValueMayEndLikeAttributes(t *testing.T) {
	w := Writer{NoCompression: true}
	text := append([]byte("text"), protectedList()...)
	plain := bytes.Clone(w.String(text))
	if a := AttributesOf(plain); a != nil {
		t.Errorf("a plain string has the attributes %q", a)
	}
	marked := bytes.Clone(w.AddAttributes(protectedList()))
	v, err := Decode(marked)
	if err != nil || !bytes.Equal(v.String, text) || !bytes.Equal(v.Attributes, protectedList()) {
		t.Errorf("got %q with %q, %v", v.String, v.Attributes, err)
	}
	if got := w.WithAttributes(marked, nil); !bytes.Equal(got, plain) {
		t.Errorf("without its attributes the payload is %q, want %q", got, plain)
	}
}

func TestUnknownAttributeIsRefused(t *testing.T) {
	var w Writer
	w.String([]byte("text"))
	if _, err := Decode(w.AddAttributes(NoAttributes().With('?', nil))); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("got %v, want an unsupported value", err)
	}
}

func TestFileKeepsTheAttributesOfEachKey(t *testing.T) {
	lists := []Attributes{nil, NoAttributes(), NoAttributes(), protectedList(), protectedList(), nil, protectedList()}
	for _, medium := range []attribute.Medium{attribute.Redis, attribute.File} {
		file, err := os.Create(filepath.Join(t.TempDir(), "dump.rdb"))
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		out := NewFileWriter(file)
		out.Medium = medium
		for i, a := range lists {
			var w Writer
			w.String([]byte("text"))
			err = errors.Join(err, out.Key([]byte{byte(i)}, int64(i), w.AddAttributes(a)))
		}
		if _, failed := out.Close(); err != nil || failed != nil {
			t.Fatal(err, failed)
		}
		in := NewFileReader(io.NewSectionReader(file, 0, 1<<20))
		for i, want := range lists {
			if medium == attribute.Redis {
				want = nil
			}
			if e, err := in.Next(); err != nil || !bytes.Equal(AttributesOf(e.Payload), want) {
				t.Errorf("medium %d: key %d has %q, want %q; %v", medium, i, AttributesOf(e.Payload), want, err)
			}
		}
	}
}

// The two ways to find the end of a value agree.
func FuzzAttributes(f *testing.F) {
	var w Writer
	for _, payload := range [][]byte{bytes.Clone(w.String([]byte("text"))), bytes.Clone(w.Set(1, slices.Values([][]byte{{'a'}}))),
		bytes.Clone(w.Module(ModuleData{Name: "some-type", Fields: []ModuleField{{Tag: IntField, Int: 1}}})),
		bytes.Clone(w.Libraries(Libraries{Code: [][]byte{{'a'}}, Rows: []Row{{[]byte("Ta"), []byte("{}")}}, Deploys: true}))} {
		f.Add(slices.Concat[[]byte](payload[:len(payload)-footerSize], protectedList().With(attribute.Layout, []byte("{}"))))
		f.Add(payload[:len(payload)-footerSize])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		payload := appendFooter(slices.Clone(b), maxVersion)
		_, _ = DecodeLibraries(payload)
		found := AttributesOf(payload)
		if v, err := Decode(payload); err == nil && takesAttributes(b[0]) && !bytes.Equal(found, v.Attributes) {
			t.Errorf("AttributesOf finds %q, and Decode %q", found, v.Attributes)
		}
	})
}
