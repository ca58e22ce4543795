// Command bundle compiles the console's sources in src into the files in dist, which are committed so that "go build"
// needs nothing else. "go generate ./node/api/console" runs it. It is not linked into the tandem binary.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/andybalholm/brotli"
	esbuild "github.com/evanw/esbuild/pkg/api"
)

func main() {
	files, err := bundle(".")
	for _, f := range files {
		err = errors.Join(err, os.WriteFile(f.Path, f.Contents, 0o644))
		if isScript(f) {
			err = errors.Join(err, os.WriteFile(f.Path+".br", compress(f.Contents), 0o644))
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func isScript(f esbuild.OutputFile) bool { return filepath.Ext(f.Path) == ".js" }

// compress applies Brotli at its best level, which is too slow for a node that carries calls.
func compress(plain []byte) []byte {
	var out bytes.Buffer
	w := brotli.NewWriterLevel(&out, brotli.BestCompression)
	_, _ = w.Write(plain) // writing to a bytes.Buffer cannot fail
	_ = w.Close()
	return out.Bytes()
}

// bundle compiles the console in dir. The screens in src/screens/deferred.ts go into a second script, and the code that
// both scripts use goes into chunk.min.js.
func bundle(dir string) ([]esbuild.OutputFile, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	result := esbuild.Build(esbuild.BuildOptions{
		AbsWorkingDir: dir,
		EntryPointsAdvanced: []esbuild.EntryPoint{
			{InputPath: "src/main.tsx", OutputPath: "console.min"},
			{InputPath: "src/style/main.css", OutputPath: "console.min"},
			{InputPath: "src/index.html", OutputPath: "index"},
			{InputPath: "src/icon.svg", OutputPath: "icon"},
		},
		Loader: map[string]esbuild.Loader{".html": esbuild.LoaderCopy, ".svg": esbuild.LoaderCopy},
		Alias: map[string]string{
			"preact":       "./third_party/preact/preact.min.js",
			"preact/hooks": "./third_party/preact/hooks.min.js",
		},
		// Calls that take the children of an element as arguments are shorter than the calls of the automatic JSX runtime.
		TsconfigRaw: `{"compilerOptions": {"jsx": "react", "jsxFactory": "jsxElement", "jsxFragmentFactory": "jsxFragment"}}`,
		Inject:      []string{"bundle/jsx.js"},
		Banner:      map[string]string{"js": "// Code generated from node/api/console/src. DO NOT EDIT. Includes Preact, MIT licence, (c) Jason Miller."},
		Outdir:      "dist", Bundle: true, Format: esbuild.FormatESModule, Charset: esbuild.CharsetUTF8,
		Splitting: true, ChunkNames: "[name].min",
		MinifyWhitespace: true, MinifyIdentifiers: true, MinifySyntax: true,
	})
	if messages := append(result.Errors, result.Warnings...); len(messages) > 0 {
		return nil, errors.New(strings.Join(esbuild.FormatMessages(messages, esbuild.FormatMessagesOptions{}), ""))
	}
	chinese, err := catalogue(filepath.Join(dir, "src/zh"))
	return append(result.OutputFiles, esbuild.OutputFile{Path: filepath.Join(dir, "dist/zh-CN.json"), Contents: chinese}), err
}

// catalogue merges the translations in dir into one file, which is downloaded only by users of that language.
func catalogue(dir string) ([]byte, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	texts := map[string]string{}
	for _, entry := range entries {
		raw, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err != nil {
			return nil, err
		}
		if err := json.Unmarshal(raw, &texts); err != nil {
			return nil, fmt.Errorf("%s: %w", entry.Name(), err)
		}
	}
	return json.Marshal(texts)
}
