package scripting

// Comparing the state of a Runtime between runs with that of a new one, field by field.

import (
	"fmt"
	"reflect"
	"strings"
)

// A restingRule allows a field to differ from that of a new Runtime.
type restingRule struct {
	how    leeway
	reason string
}

type leeway uint8

const (
	anyValue  leeway = iota
	anyNumber        // any value, but its type must have no pointers
	pooled           // it may have more objects or elements, but each must be as new
)

// restingRules has the fields, as Type.field, in which a Runtime at rest may differ from a new one. A field that belongs to one run must
// not be added here: put it into borrowed, frameCall or lua's transient, which are cleared as a whole.
var restingRules = map[string]restingRule{
	"Runtime.Limits":    {anyNumber, "the configuration"},
	"interpreter.opt":   {anyValue, "the configuration"},
	"Runtime.loader":    {anyValue, "the loaded code"},
	"Runtime.libs":      {anyValue, "the loaded code"},
	"Runtime.modules":   {anyValue, "the loaded code"},
	"Runtime.scripts":   {anyValue, "the loaded code"},
	"Runtime.names":     {anyValue, "of the loaded code"},
	"callbacks.libs":    {anyValue, "the loaded code"},
	"callbacks.handle":  {anyValue, "made once; it refers to callbacks.event"},
	"debugger.loader":   {anyValue, "the loaded code"},
	"debugger.limits":   {anyValue, "the configuration"},
	"Runtime.errors":    {anyValue, "SCRIPT ERRORS, which has its own permissions"},
	"Runtime.busiest":   {anyValue, "statistics"},
	"Runtime.covering":  {anyNumber, "SCRIPT COVERAGE"},
	"Runtime.budget":    {anyValue, "begin compares its terms with those of each run"},
	"Runtime.suspended": {pooled, "room for preempted runs"},

	"interpreter.resumptions": {anyNumber, "a counter"},
	"suspendedRun.memory":     {anyNumber, "set by every suspension"},
	"suspendedRun.at":         {anyNumber, "set by every suspension"},
	"suspendedRun.away":       {anyNumber, "set by every suspension"},
	"suspendedRun.spare":      {anyValue, "compared with a resting run"},
	"Suspended.spare":         {anyValue, "compared while it is in use, during a suspension"},
	"Suspended.library":       {anyValue, "set by every suspension"},

	"run.progress": {anyNumber, "cleared by every prologue"},
	"run.name":     {anyValue, "set by every prologue; the name of loaded code"},
	"run.save":     {anyNumber, "set by every prologue that sets saved"},
	"run.meter":    {anyNumber, "set by every prologue"},
	"Ctx.DB":       {anyValue, "set by every prologue"},
	"Ctx.Mode":     {anyNumber, "set by every prologue"},
	"Ctx.Counted":  {anyNumber, "set by every command.Call"},
	"Ctx.scratch":  {anyNumber, "written before each use"},
	"sink.proto":   {anyNumber, "set by every prologue"},
	"sink.failed":  {anyNumber, "set by every redis.call"},
	"sink.unused":  {anyNumber, "set by every redis.call"},
	"sink.full":    {anyNumber, "set by every redis.call"},
	"sink.form":    {anyNumber, "set by every redis.call"},
	"sink.buf":     {anyNumber, "written before each use"},
	"event.cs":     {anyValue, "its owner"},

	"Frames.first":         {pooled, "a frame for the next call"},
	"Frame.inner":          {pooled, "a frame for the next nested call"},
	"Frame.outer":          {anyValue, "the frame whose inner it is"},
	"frameCall.Cmd":        {pooled, "noCommand"},
	"Frame.options":        {pooled, "an expired handle"},
	"Frame.values":         {pooled, "expired handles"},
	"optionsHandle.self":   {anyValue, "the Lua value of the handle"},
	"valueHandle.self":     {anyValue, "the Lua value of the handle"},
	"valueHandle.vm":       {anyValue, "its owner"},
	"valueHandle.typ":      {anyValue, "set by every open; loaded code"},
	"valueHandle.stamp":    {anyNumber, "set by every open"},
	"valueHandle.writable": {anyNumber, "set by every open"},
	"valueHandle.parts":    {anyValue, "handles that reach data only through their valueHandle"},

	"State.globals":       {anyValue, "read-only for scripts; KEYS and ARGV are checked by name"},
	"State.argGlobals":    {anyValue, "positions in the globals"},
	"State.maxSource":     {anyNumber, "the configuration"},
	"State.filter":        {anyValue, "SCRIPT RECORD"},
	"State.names":         {anyValue, "strings of the host"},
	"State.compiler":      {anyValue, "machine code"},
	"State.ids":           {anyNumber, "a counter"},
	"State.visits":        {anyNumber, "a counter"},
	"State.suspended":     {anyNumber, "a counter"},
	"State.guards":        {anyValue, "about the state of libraries"},
	"State.regions":       {anyValue, "about the state of libraries"},
	"State.keepers":       {anyValue, "about the state of libraries"},
	"Journal.Words":       {anyNumber, "written before each use"},
	"barrier.newest":      {anyNumber, "a counter"},
	"barrier.writes":      {anyNumber, "a counter"},
	"library.patterns":    {anyValue, "compiled patterns, which only an equal pattern finds"},
	"library.unseeded":    {anyNumber, "set whenever a run seeds math.random"},
	"runState.allowance":  {anyNumber, "set by every prologue"},
	"runState.budget":     {anyValue, "set by every prologue"},
	"runState.stamp":      {anyNumber, "a counter"},
	"runState.epoch":      {anyNumber, "a counter"},
	"runState.short":      {anyValue, "zero bytes for later strings"},
	"runState.buffer":     {anyValue, "bytes that are written before each use"},
	"runState.gcSettings": {anyNumber, "collectgarbage keeps them for all scripts, as in Redis"},
	"pool.objects":        {pooled, "cleared objects for the next run"},
	"Thread.stack":        {pooled, "registers"},
	"Thread.ci":           {pooled, "calls"},
	"Thread.soft":         {anyNumber, "how many registers recent runs have needed"},
	"Thread.runs":         {anyNumber, "a counter"},
	"Thread.id":           {anyNumber, "of the stack for runs beside a suspended one"},
	"Thread.stamp":        {anyNumber, "of the stack for runs beside a suspended one"},
	"header.mark":         {anyNumber, "of the last count of memory"},
	"Call.base":           {anyNumber, "set by every call of a native"},
	"Call.n":              {anyNumber, "set by every call of a native"},
}

// sharedTypes belong to the server. The walk does not follow pointers to them.
var sharedTypes = map[string]bool{"engine.Keyspace": true, "command.Env": true}

// A restingWalk collects the differences between two values.
type restingWalk struct {
	seen        map[visit]bool
	applied     map[string]bool // the rules whose fields exist
	differences []string
}

type visit struct {
	at uintptr
	as reflect.Type
}

// skip keeps the walk from following the pointer p.
func (w *restingWalk) skip(p any) {
	w.seen[visit{reflect.ValueOf(p).Pointer(), reflect.TypeOf(p)}] = true
}

func (w *restingWalk) differ(path []string, format string, args ...any) {
	w.differences = append(w.differences, strings.Join(path, ".")+" "+fmt.Sprintf(format, args...))
}

// compare notes where got differs from fresh. more allows got to have further objects and elements that are zero.
func (w *restingWalk) compare(path []string, got, fresh reflect.Value, more bool) {
	switch got.Kind() {
	case reflect.Struct:
		w.compareFields(path, got, fresh)
	case reflect.Array:
		for i := range got.Len() {
			w.compare(path, got.Index(i), fresh.Index(i), more)
		}
	case reflect.Slice:
		w.compareElements(path, got, fresh, more)
	case reflect.Pointer:
		w.comparePointers(path, got, fresh, more)
	case reflect.Interface:
		if got.IsNil() != fresh.IsNil() || !got.IsNil() && got.Elem().Type() != fresh.Elem().Type() {
			w.differ(path, "has a value of another type")
		} else if !got.IsNil() {
			w.compare(path, got.Elem(), fresh.Elem(), false)
		}
	case reflect.Map:
		if got.Len() != fresh.Len() {
			w.differ(path, "has %d entries, want %d", got.Len(), fresh.Len())
		}
	case reflect.Func, reflect.UnsafePointer, reflect.Chan:
		if got.IsNil() != fresh.IsNil() {
			w.differ(path, "is nil: %t, want %t", got.IsNil(), fresh.IsNil())
		}
	default:
		if !got.Equal(fresh) {
			w.differ(path, "is %v, want %v", got, fresh)
		}
	}
}

func (w *restingWalk) compareFields(path []string, got, fresh reflect.Value) {
	owner, _, _ := strings.Cut(got.Type().Name(), "[")
	for i := range got.NumField() {
		field := got.Type().Field(i)
		name, path := owner+"."+field.Name, append(path, field.Name)
		rule, listed := restingRules[name]
		if listed {
			w.applied[name] = true
		}
		switch {
		case !listed || rule.how == pooled:
			w.compare(path, got.Field(i), fresh.Field(i), listed)
		case rule.how == anyNumber && hasPointers(field.Type):
			w.differ(path, "has pointers, but is not cleared after a run (%s)", rule.reason)
		}
	}
}

// compareElements also looks beyond the length, where pointers would keep memory alive.
func (w *restingWalk) compareElements(path []string, got, fresh reflect.Value, more bool) {
	if got.Len() != fresh.Len() && !more {
		w.differ(path, "has %d elements, want %d", got.Len(), fresh.Len())
		return
	}
	if hasPointers(got.Type().Elem()) {
		got = got.Slice(0, got.Cap())
	}
	for i := range got.Len() {
		if i < fresh.Len() {
			w.compare(path, got.Index(i), fresh.Index(i), more)
		} else if !got.Index(i).IsZero() {
			w.compare(path, got.Index(i), reflect.Zero(got.Type().Elem()), more)
		}
	}
}

func (w *restingWalk) comparePointers(path []string, got, fresh reflect.Value, more bool) {
	if fresh.IsNil() && more {
		fresh = reflect.New(got.Type().Elem())
	}
	at := visit{got.Pointer(), got.Type()}
	switch {
	case got.IsNil() && more:
	case got.IsNil() != fresh.IsNil():
		w.differ(path, "is nil: %t, want %t", got.IsNil(), fresh.IsNil())
	case got.IsNil(), w.seen[at], sharedTypes[got.Type().Elem().String()]:
	default:
		w.seen[at] = true
		w.compare(path, got.Elem(), fresh.Elem(), false)
	}
}

func hasPointers(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Struct:
		for i := range t.NumField() {
			if hasPointers(t.Field(i).Type) {
				return true
			}
		}
		return false
	case reflect.Array:
		return hasPointers(t.Elem())
	}
	return t.Kind() > reflect.Complex128
}
