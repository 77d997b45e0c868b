import type { SourceLocation } from '../closure-graph.ts'
import { locateFunction, scriptFile, type InspectedLocation } from '../function-inspector.ts'
import { originalColumn } from '../program/cell-columns.ts'
import { functionSource, type FunctionSource } from '../syntax/function-source.ts'
import { textOf } from '../value-shape.ts'

/**
 * Returns the file and line that define a function; undefined for native and bound functions and `new Function`. Type
 * stripping preserves positions, so lines in .ts files are exact.
 */
export function functionLocation(fn: Function): SourceLocation | undefined {
  return locationOf(fn, locateFunction(fn))
}

/** Like `functionLocation`, for a function that has already been inspected. */
export function locationOf(
  fn: Function,
  location: InspectedLocation | undefined,
): SourceLocation | undefined {
  if (location === undefined || location.url === '') return undefined
  let source: FunctionSource | undefined
  try {
    source = functionSource(textOf(fn))
  } catch {
    // Invalid in strict mode. Capture will refuse it, and needs the location for that error.
  }
  return sourceLocation(location, source)
}

/** Finds the start of a function's source. V8 reports the position of its parameters, or of a class's constructor. */
export function sourceLocation(
  location: InspectedLocation,
  source: FunctionSource | undefined,
): SourceLocation {
  const before = source?.text.slice(0, source.anchor) ?? ''
  const lines = before.split(/\r\n|[\n\r\u2028\u2029]/).length - 1
  const file = scriptFile(location.url)
  const column = originalColumn(file, location.line + 1, location.column + 1)
  return {
    file,
    line: Math.max(1, location.line - lines + 1),
    // The start of an earlier line is not known; nothing but the first line's column depends on it.
    column: lines === 0 ? Math.max(1, column - before.length) : 1,
  }
}
