//go:build ignore

// Executes calls on the variable Adapter of a Go adapter. See docs/reference/library-protocol.md.
// Its names and imports have a prefix, since it shares a package with the user's code.
package main

import (
	_list "container/list"
	_json "encoding/json"
	_fmt "fmt"
	_rand "math/rand"
	_os "os"
	_filepath "path/filepath"
	_reflect "reflect"
	_runtime "runtime"
	_sort "sort"
	_strconv "strconv"
	_strings "strings"
	_sync "sync"
	_time "time"
	_unsafe "unsafe"
)

// sibcheckMisuse is the panic for a function that does not fit the adapter's model.
type sibcheckMisuse string

// sibcheckFailure is the panic for an error that a function has returned.
type sibcheckFailure struct{ error }

// sibcheckHost holds the adapter's functions, and variables that can be changed in place.
type sibcheckHost struct {
	functions map[string]_reflect.Value
	variables map[_json.Number]_reflect.Value
	model     any
}

// sibcheckAddress identifies a pointer or a map.
type sibcheckAddress struct {
	pointer uintptr
	kind    _reflect.Type
}

// sibcheckHold returns a variable with this value.
func sibcheckHold(value _reflect.Value) _reflect.Value {
	if value.Kind() == _reflect.Interface && !value.IsNil() {
		value = value.Elem()
	}
	variable := _reflect.New(value.Type()).Elem()
	variable.Set(value)
	return variable
}

// sibcheckRecord notes the copy of a variable and of each of its fields, since a pointer may refer to a field.
func sibcheckRecord(original, own _reflect.Value, copies map[sibcheckAddress]_reflect.Value) {
	pointer := _reflect.NewAt(own.Type(), _unsafe.Pointer(own.UnsafeAddr()))
	copies[sibcheckAddress{original.UnsafeAddr(), pointer.Type()}] = pointer
	if own.Kind() == _reflect.Struct {
		for at := 0; at < own.NumField(); at++ {
			sibcheckRecord(original.Field(at), own.Field(at), copies)
		}
	}
}

// sibcheckDetach replaces all that a variable refers to by copies, also in unexported fields.
func sibcheckDetach(variable _reflect.Value, copies map[sibcheckAddress]_reflect.Value) {
	kind := variable.Type()
	variable = _reflect.NewAt(kind, _unsafe.Pointer(variable.UnsafeAddr())).Elem()
	detached := func(value _reflect.Value) _reflect.Value {
		own := sibcheckHold(value)
		sibcheckDetach(own, copies)
		return own
	}
	if variable.IsZero() || kind == _reflect.TypeOf(_time.Time{}) {
		return
	}
	switch special := variable.Addr().Interface().(type) {
	case *_sync.Map:
		var entries [][2]any
		special.Range(func(key, value any) bool { entries = append(entries, [2]any{key, value}); return true })
		*special = _sync.Map{}
		for _, entry := range entries {
			special.Store(entry[0], detached(_reflect.ValueOf(&entry[1]).Elem()).Interface())
		}
		return
	case **_list.Element:
		// Its neighbours lead into its list, so that is copied first.
		detached(_reflect.ValueOf((*_list.List)(variable.Elem().FieldByName("list").UnsafePointer())))
	}
	if kind.PkgPath() == "sync/atomic" && _strings.HasPrefix(kind.Name(), "Pointer[") {
		pointer := variable.Addr().MethodByName("Load").Call(nil)[0]
		variable.Addr().MethodByName("Store").Call([]_reflect.Value{detached(pointer)})
		return
	}
	switch kind.Kind() {
	case _reflect.Interface:
		variable.Set(detached(variable))
	case _reflect.Struct:
		for at := 0; at < variable.NumField(); at++ {
			sibcheckDetach(variable.Field(at), copies)
		}
	case _reflect.Slice, _reflect.Array:
		if kind.Kind() == _reflect.Slice {
			variable.Set(_reflect.AppendSlice(_reflect.MakeSlice(kind, 0, variable.Len()), variable))
		}
		for at := 0; at < variable.Len(); at++ {
			sibcheckDetach(variable.Index(at), copies)
		}
	case _reflect.Pointer, _reflect.Map:
		address := sibcheckAddress{variable.Pointer(), kind}
		if _, isKnown := copies[address]; !isKnown && kind.Kind() == _reflect.Map {
			copies[address] = _reflect.MakeMap(kind)
			for entries := variable.MapRange(); entries.Next(); {
				copies[address].SetMapIndex(entries.Key(), detached(entries.Value()))
			}
		} else if !isKnown {
			copies[address] = _reflect.New(kind.Elem())
			copies[address].Elem().Set(variable.Elem())
			sibcheckRecord(variable.Elem(), copies[address].Elem(), copies)
			sibcheckDetach(copies[address].Elem(), copies)
		}
		variable.Set(copies[address])
	}
}

// sibcheckFit passes a variable, its address or what it points to, whichever a parameter takes.
func sibcheckFit(variable _reflect.Value, parameter _reflect.Type) _reflect.Value {
	switch {
	case variable.Type().AssignableTo(parameter):
		return variable
	case variable.Addr().Type().AssignableTo(parameter):
		return variable.Addr()
	case variable.Kind() == _reflect.Interface || variable.Kind() == _reflect.Pointer && variable.IsNil():
		return _reflect.Zero(parameter)
	case variable.Kind() == _reflect.Pointer && variable.Type().Elem().AssignableTo(parameter):
		return variable.Elem()
	}
	panic(sibcheckMisuse(_fmt.Sprintf("a parameter has the type %v, but gets a %v", parameter, variable.Type())))
}

// argument converts an argument of a request to the type of its parameter.
func (host *sibcheckHost) argument(given any, parameter _reflect.Type) _reflect.Value {
	target := _reflect.New(parameter)
	switch given := given.(type) {
	case _json.Number:
		return sibcheckFit(host.variables[given], parameter)
	case map[string]any:
		if calls, isBody := given["calls"].([]any); isBody {
			return sibcheckFit(sibcheckHold(_reflect.ValueOf(func() {
				for _, call := range calls {
					host.call(call.([]any)[0].(string), call.([]any)[1].([]any))
				}
			})), parameter)
		}
		if parameter.Kind() == _reflect.Slice {
			for _, variable := range given["variables"].([]any) {
				target.Elem().Set(_reflect.Append(target.Elem(), host.argument(variable, parameter.Elem())))
			}
			return target.Elem()
		}
	case []any:
		text, _ := _json.Marshal(given[0])
		// A map with integer keys gets the numbers in the names.
		for _, text := range []string{string(text), _strings.ReplaceAll(string(text), `"n`, `"`)} {
			if _json.Unmarshal([]byte(text), target.Interface()) == nil {
				return target.Elem()
			}
		}
	case string:
		if text := _reflect.ValueOf(given); text.CanConvert(parameter) {
			return text.Convert(parameter)
		}
		// An integer gets the number in a name.
		if number, err := _strconv.Atoi(_strings.TrimPrefix(given, "n")); err == nil && (target.Elem().CanInt() || target.Elem().CanUint()) {
			return _reflect.ValueOf(number).Convert(parameter)
		}
	}
	panic(sibcheckMisuse(_fmt.Sprintf("a parameter has the type %v, but gets %v", parameter, given)))
}

// call calls a function, which may leave out the last parameters, and returns its result.
func (host *sibcheckHost) call(name string, given []any) _reflect.Value {
	function := host.functions[name]
	count := function.Type().NumIn()
	if function.Type().IsVariadic() {
		count--
	}
	if count > len(given) {
		panic(sibcheckMisuse(_fmt.Sprintf("it has %d parameters, but gets %d arguments", count, len(given))))
	}
	arguments := make([]_reflect.Value, count)
	for at := range arguments {
		arguments[at] = host.argument(given[at], function.Type().In(at))
	}
	results := function.Call(arguments)
	if last := len(results) - 1; last >= 0 && results[last].Type() == _reflect.TypeOf((*error)(nil)).Elem() {
		if !results[last].IsNil() {
			panic(sibcheckFailure{results[last].Interface().(error)})
		}
		results = results[:last]
	}
	if host.model == "clock" && (name == "increment" || name == "merge") && len(results) == 0 {
		return host.variables[given[0].(_json.Number)]
	}
	if len(results) == 0 {
		return _reflect.New(_reflect.TypeOf((*any)(nil)).Elem()).Elem()
	}
	return results[0]
}

// sibcheckDescribe returns the fields of a response for a call that has panicked. It must be called while that unwinds.
func sibcheckDescribe(cause any, at int) map[string]any {
	_, isMisuse := cause.(sibcheckMisuse)
	isMisuse = isMisuse || _reflect.TypeOf(cause).Name() == "Misuse"
	fields := map[string]any{"call": at, "message": _fmt.Sprint(cause), "misuse": isMisuse}
	if _, isError := cause.(sibcheckFailure); isError {
		fields["recoverable"] = true
		return fields
	}
	callers, traceback := make([]uintptr, 32), ""
	frames := _runtime.CallersFrames(callers[:_runtime.Callers(0, callers)])
	for frame, hasMore := frames.Next(); hasMore; frame, hasMore = frames.Next() {
		file := _filepath.Base(frame.File)
		if _strings.HasPrefix(frame.Function, "runtime.") || _strings.HasPrefix(frame.Function, "reflect.") || file == "zz_sibcheck_host.go" {
			continue
		}
		if traceback == "" {
			place := frame.Function[_strings.LastIndex(frame.Function, "/")+1:] + " of " + file
			fields["origin"] = map[string]any{"type": "panic", "place": place, "line": frame.Line}
		}
		traceback += _fmt.Sprintf("%s\n    %s:%d\n", frame.Function, frame.File, frame.Line)
	}
	fields["traceback"], fields["recoverable"] = traceback, true
	return fields
}

// execute makes the calls of one request, up to the first that panics.
func (host *sibcheckHost) execute(calls [][3]any) (response map[string]any) {
	results, at := []_json.RawMessage{}, 0
	defer func() {
		response = map[string]any{"results": results}
		if cause := recover(); cause != nil {
			response["error"] = sibcheckDescribe(cause, at)
		}
	}()
	for at = range calls {
		name, target := calls[at][0].(string), calls[at][1]
		result := host.call(name, calls[at][2].([]any))
		if variable, isStored := target.(_json.Number); isStored {
			if host.model == "process-clock" && result.Interface() == nil {
				panic(sibcheckMisuse("it returned nothing"))
			}
			host.variables[variable] = sibcheckHold(result)
		} else if target == true {
			value := result.Interface()
			if order, isNamed := value.(_fmt.Stringer); isNamed && name == "compare" {
				value = order.String()
			}
			encoded, err := _json.Marshal(value)
			if err != nil {
				panic(sibcheckMisuse(err.Error()))
			}
			results = append(results, encoded)
		}
	}
	return
}

// sibcheckCopy returns a deep copy.
func sibcheckCopy(value any) any {
	own := sibcheckHold(_reflect.ValueOf(&value).Elem())
	sibcheckDetach(own, map[sibcheckAddress]_reflect.Value{})
	return own.Interface()
}

// init serves instead of main, which the user's package may have.
func init() {
	host := sibcheckHost{map[string]_reflect.Value{}, map[_json.Number]_reflect.Value{}, Adapter["model"]}
	host.functions["__show__"] = _reflect.ValueOf(func(value any) string { return _fmt.Sprintf("%+v", value) })
	host.functions["__seed__"] = _reflect.ValueOf(_rand.Seed)
	host.functions["copy"] = _reflect.ValueOf(sibcheckCopy)
	contract, names := map[string]any{}, []string{"__show__", "__seed__"}
	for name, entry := range Adapter {
		if value := _reflect.ValueOf(entry); value.Kind() == _reflect.Func {
			host.functions[name], names = value, append(names, name)
		} else {
			contract[name] = entry
		}
	}
	// The type of an amount limits a counter.
	if increment := host.functions["increment"]; host.model == "counter" && contract["max_counter"] == nil && increment.IsValid() && increment.Type().NumIn() > 1 {
		if amount := _reflect.Zero(increment.Type().In(1)); (amount.CanInt() || amount.CanUint()) && amount.Type().Bits() < 64 {
			contract["max_counter"] = int64(1)<<(amount.Type().Bits()-1) - 1
		}
	}
	_sort.Strings(names)
	contract["functions"] = names
	requests, responses := _json.NewDecoder(_os.Stdin), _json.NewEncoder(_os.NewFile(3, "responses"))
	requests.UseNumber()
	for response := contract; responses.Encode(response) == nil; {
		var calls [][3]any
		if requests.Decode(&calls) != nil {
			break
		}
		response = host.execute(calls)
	}
	_os.Exit(0)
}
