package conformance_test

import (
	"go/ast"
	"go/parser"
	"go/printer"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
)

// declarations returns the exported declarations of the package in a directory, as sorted Go source without
// comments, bodies and names of parameters. If two lists differ, a program can notice. Build constraints are
// ignored. There are none if the directory has no package, or a program.
func declarations(dir string) ([]string, error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		return nil, err
	}
	var all []string
	fset := token.NewFileSet()
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution)
		if err != nil || file.Name.Name == "main" {
			return nil, err
		}
		ast.FileExports(file)
		for _, decl := range file.Decls {
			switch decl := decl.(type) {
			case *ast.GenDecl:
				if decl.Tok == token.IMPORT {
					continue
				}
			case *ast.FuncDecl:
				if decl.Recv != nil && !ast.IsExported(receiver(decl)) {
					continue
				}
			}
			ast.Inspect(decl, strip)
			var text strings.Builder
			if err := printer.Fprint(&text, fset, decl); err != nil {
				return nil, err
			}
			all = append(all, text.String())
		}
	}
	slices.Sort(all)
	return slices.Compact(all), nil // a name may be declared once for each platform
}

func receiver(method *ast.FuncDecl) string {
	of := method.Recv.List[0].Type
	if pointer, ok := of.(*ast.StarExpr); ok {
		of = pointer.X
	}
	name, _ := of.(*ast.Ident) // we export no generic types
	return name.String()
}

// strip removes what callers do not depend on.
func strip(node ast.Node) bool {
	switch node := node.(type) {
	case *ast.FuncDecl:
		node.Body = nil
		if node.Recv != nil {
			withoutNames(node.Recv)
		}
	case *ast.FuncType:
		withoutNames(node.Params)
		if node.Results != nil {
			withoutNames(node.Results)
		}
	case *ast.StructType:
		node.Incomplete = false // without a comment about what is missing
	}
	return true
}

func withoutNames(list *ast.FieldList) {
	var fields []*ast.Field
	for _, field := range list.List {
		for range max(len(field.Names), 1) {
			fields = append(fields, &ast.Field{Type: field.Type})
		}
	}
	list.List = fields
}
