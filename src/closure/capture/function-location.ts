import type { SourceLocation } from '../closure-graph.ts'
import { locateFunction, scriptFile, type InspectedLocation } from '../function-inspector.ts'
import { writtenColumn } from '../program/cell-columns.ts'
import { functionSource, type FunctionSource } from '../syntax/function-source.ts'
import { textOf } from '../value-shape.ts'

/**
 * Gives the user's file and line in which a function was written; undefined for native and bound functions, and for
 * code that never had a file (`new Function`). Types are stripped in place, so a function in a .ts file stands at its
 * own line.
 */
export function functionLocation(fn: Function): SourceLocation | undefined {
  return locationOf(fn, locateFunction(fn))
}

/** Gives the same for a function that the inspector has been asked about already. */
export function locationOf(
  fn: Function,
  location: InspectedLocation | undefined,
): SourceLocation | undefined {
  if (location === undefined || location.url === '') return undefined
  let source: FunctionSource | undefined
  try {
    source = functionSource(textOf(fn))
  } catch {
    // Not strict JavaScript: capture will refuse it, and wants to say where it is.
  }
  return sourceLocation(location, source)
}

/**
 * Finds where the text of a function starts. V8 gives another place: that of its parameters, of a class's
 * constructor…
 */
export function sourceLocation(
  location: InspectedLocation,
  source: FunctionSource | undefined,
): SourceLocation {
  const before = source?.text.slice(0, source.anchor) ?? ''
  const lines = before.split(/\r\n|[\n\r\u2028\u2029]/).length - 1
  const file = scriptFile(location.url)
  const column = writtenColumn(file, location.line + 1, location.column + 1)
  return {
    file,
    line: Math.max(1, location.line - lines + 1),
    // The start of an earlier line is not known; nothing but the first line's column depends on it.
    column: lines === 0 ? Math.max(1, column - before.length) : 1,
  }
}
