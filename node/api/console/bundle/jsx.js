// The functions that esbuild calls in place of JSX.
export { h as jsxElement, Fragment as jsxFragment } from "preact";
