//go:build ignore

// Executes calls on the variable Adapter of a Go adapter. See docs/reference/library-protocol.md.
// Its names have a prefix, since it shares a package with the user's code.
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"sort"
	"strconv"
	"strings"
	"time"
	"unsafe"
)

// sibcheckMisuse is the panic for a function that does not fit the adapter's model.
type sibcheckMisuse string

// sibcheckFailure is the panic for an error that a function has returned.
type sibcheckFailure struct{ error }

// sibcheckHost holds the adapter's functions, and variables that can be changed in place.
type sibcheckHost struct {
	functions map[string]reflect.Value
	variables map[json.Number]reflect.Value
	model     any
}

// sibcheckAddress identifies a pointer or a map.
type sibcheckAddress struct {
	pointer uintptr
	kind    reflect.Type
}

// sibcheckHold returns a variable with this value.
func sibcheckHold(value reflect.Value) reflect.Value {
	if value.Kind() == reflect.Interface && !value.IsNil() {
		value = value.Elem()
	}
	variable := reflect.New(value.Type()).Elem()
	variable.Set(value)
	return variable
}

// sibcheckDetach replaces all that a variable refers to by copies, also in unexported fields.
func sibcheckDetach(variable reflect.Value, copies map[sibcheckAddress]reflect.Value) {
	kind := variable.Type()
	variable = reflect.NewAt(kind, unsafe.Pointer(variable.UnsafeAddr())).Elem()
	detached := func(value reflect.Value) reflect.Value {
		own := sibcheckHold(value)
		sibcheckDetach(own, copies)
		return own
	}
	if variable.IsZero() || kind == reflect.TypeOf(time.Time{}) {
		return
	}
	switch kind.Kind() {
	case reflect.Interface:
		variable.Set(detached(variable))
	case reflect.Struct:
		for at := 0; at < variable.NumField(); at++ {
			sibcheckDetach(variable.Field(at), copies)
		}
	case reflect.Slice, reflect.Array:
		if kind.Kind() == reflect.Slice {
			variable.Set(reflect.AppendSlice(reflect.MakeSlice(kind, 0, variable.Len()), variable))
		}
		for at := 0; at < variable.Len(); at++ {
			sibcheckDetach(variable.Index(at), copies)
		}
	case reflect.Pointer, reflect.Map:
		address := sibcheckAddress{variable.Pointer(), kind}
		if _, isKnown := copies[address]; !isKnown && kind.Kind() == reflect.Map {
			copies[address] = reflect.MakeMap(kind)
			for entries := variable.MapRange(); entries.Next(); {
				copies[address].SetMapIndex(entries.Key(), detached(entries.Value()))
			}
		} else if !isKnown {
			copies[address] = reflect.New(kind.Elem())
			copies[address].Elem().Set(variable.Elem())
			sibcheckDetach(copies[address].Elem(), copies)
		}
		variable.Set(copies[address])
	}
}

// sibcheckFit passes a variable, its address or what it points to, whichever a parameter takes.
func sibcheckFit(variable reflect.Value, parameter reflect.Type) reflect.Value {
	switch {
	case variable.Type().AssignableTo(parameter):
		return variable
	case variable.Addr().Type().AssignableTo(parameter):
		return variable.Addr()
	case variable.Kind() == reflect.Interface || variable.Kind() == reflect.Pointer && variable.IsNil():
		return reflect.Zero(parameter)
	case variable.Kind() == reflect.Pointer && variable.Type().Elem().AssignableTo(parameter):
		return variable.Elem()
	}
	panic(sibcheckMisuse(fmt.Sprintf("a parameter has the type %v, but gets a %v", parameter, variable.Type())))
}

// argument converts an argument of a request to the type of its parameter.
func (host *sibcheckHost) argument(given any, parameter reflect.Type) reflect.Value {
	target := reflect.New(parameter)
	switch given := given.(type) {
	case json.Number:
		return sibcheckFit(host.variables[given], parameter)
	case map[string]any:
		if calls, isBody := given["calls"].([]any); isBody {
			return sibcheckFit(sibcheckHold(reflect.ValueOf(func() {
				for _, call := range calls {
					host.call(call.([]any)[0].(string), call.([]any)[1].([]any))
				}
			})), parameter)
		}
		if parameter.Kind() == reflect.Slice {
			for _, variable := range given["variables"].([]any) {
				target.Elem().Set(reflect.Append(target.Elem(), host.argument(variable, parameter.Elem())))
			}
			return target.Elem()
		}
	case []any:
		if text, _ := json.Marshal(given[0]); json.Unmarshal(text, target.Interface()) == nil {
			return target.Elem()
		}
	case string:
		if text := reflect.ValueOf(given); text.CanConvert(parameter) {
			return text.Convert(parameter)
		}
		// An integer gets the number in a name.
		if number, err := strconv.Atoi(strings.TrimPrefix(given, "n")); err == nil && (target.Elem().CanInt() || target.Elem().CanUint()) {
			return reflect.ValueOf(number).Convert(parameter)
		}
	}
	panic(sibcheckMisuse(fmt.Sprintf("a parameter has the type %v, but gets %v", parameter, given)))
}

// call calls a function, which may leave out the last parameters, and returns its result.
func (host *sibcheckHost) call(name string, given []any) reflect.Value {
	function := host.functions[name]
	count := function.Type().NumIn()
	if function.Type().IsVariadic() {
		count--
	}
	if count > len(given) {
		panic(sibcheckMisuse(fmt.Sprintf("it has %d parameters, but gets %d arguments", count, len(given))))
	}
	arguments := make([]reflect.Value, count)
	for at := range arguments {
		arguments[at] = host.argument(given[at], function.Type().In(at))
	}
	results := function.Call(arguments)
	if last := len(results) - 1; last >= 0 && results[last].Type() == reflect.TypeOf((*error)(nil)).Elem() {
		if !results[last].IsNil() {
			panic(sibcheckFailure{results[last].Interface().(error)})
		}
		results = results[:last]
	}
	if host.model == "clock" && (name == "increment" || name == "merge") && len(results) == 0 {
		return host.variables[given[0].(json.Number)]
	}
	if len(results) == 0 {
		return reflect.New(reflect.TypeOf((*any)(nil)).Elem()).Elem()
	}
	return results[0]
}

// sibcheckDescribe returns the fields of a response for a call that has panicked. It must be called while that unwinds.
func sibcheckDescribe(cause any, at int) map[string]any {
	_, isMisuse := cause.(sibcheckMisuse)
	isMisuse = isMisuse || reflect.TypeOf(cause).Name() == "Misuse"
	fields := map[string]any{"call": at, "message": fmt.Sprint(cause), "misuse": isMisuse}
	if _, isError := cause.(sibcheckFailure); isError {
		fields["recoverable"] = true
		return fields
	}
	callers, traceback := make([]uintptr, 32), ""
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers)])
	for frame, hasMore := frames.Next(); hasMore; frame, hasMore = frames.Next() {
		file := filepath.Base(frame.File)
		if strings.HasPrefix(frame.Function, "runtime.") || strings.HasPrefix(frame.Function, "reflect.") || file == "sibcheck_host.go" {
			continue
		}
		if traceback == "" {
			place := frame.Function[strings.LastIndex(frame.Function, "/")+1:] + " of " + file
			fields["origin"] = map[string]any{"type": "panic", "place": place, "line": frame.Line}
		}
		traceback += fmt.Sprintf("%s\n    %s:%d\n", frame.Function, frame.File, frame.Line)
	}
	fields["traceback"], fields["recoverable"] = traceback, true
	return fields
}

// execute makes the calls of one request, up to the first that panics.
func (host *sibcheckHost) execute(calls [][3]any) (response map[string]any) {
	results, at := []json.RawMessage{}, 0
	defer func() {
		response = map[string]any{"results": results}
		if cause := recover(); cause != nil {
			response["error"] = sibcheckDescribe(cause, at)
		}
	}()
	for at = range calls {
		name, target := calls[at][0].(string), calls[at][1]
		result := host.call(name, calls[at][2].([]any))
		if variable, isStored := target.(json.Number); isStored {
			if host.model == "process-clock" && result.Interface() == nil {
				panic(sibcheckMisuse("it returned nothing"))
			}
			host.variables[variable] = sibcheckHold(result)
		} else if target == true {
			value := result.Interface()
			if order, isNamed := value.(fmt.Stringer); isNamed && name == "compare" {
				value = order.String()
			}
			encoded, err := json.Marshal(value)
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
	own := sibcheckHold(reflect.ValueOf(&value).Elem())
	sibcheckDetach(own, map[sibcheckAddress]reflect.Value{})
	return own.Interface()
}

// init serves instead of main, which the user's package may have.
func init() {
	host := sibcheckHost{map[string]reflect.Value{}, map[json.Number]reflect.Value{}, Adapter["model"]}
	host.functions["__show__"] = reflect.ValueOf(func(value any) string { return fmt.Sprintf("%+v", value) })
	host.functions["copy"] = reflect.ValueOf(sibcheckCopy)
	contract, names := map[string]any{}, []string{"__show__"}
	for name, entry := range Adapter {
		if value := reflect.ValueOf(entry); value.Kind() == reflect.Func {
			host.functions[name], names = value, append(names, name)
		} else {
			contract[name] = entry
		}
	}
	sort.Strings(names)
	contract["functions"] = names
	requests, responses := json.NewDecoder(os.Stdin), json.NewEncoder(os.NewFile(3, "responses"))
	requests.UseNumber()
	for response := contract; responses.Encode(response) == nil; {
		var calls [][3]any
		if requests.Decode(&calls) != nil {
			break
		}
		response = host.execute(calls)
	}
	os.Exit(0)
}
