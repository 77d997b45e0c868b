import type { FunctionNode, SourceLocation } from '../closure-graph.ts'
import { inspector, scriptFile, type InspectedLocation } from '../function-inspector.ts'
import { functionMap, readSourceMap } from '../source-maps.ts'
import { originalColumn, type PositionMap } from '../stack-frames.ts'
import { functionSource, type FunctionSource } from '../syntax/function-source.ts'
import { textOf } from '../value-shape.ts'

/** By script id. */
const sourceMaps = new Map<string, PositionMap | undefined>()

/**
 * Returns the file and line that define a function; undefined for native and bound functions and `new Function`. Type
 * stripping preserves positions, so lines in .ts files are exact. Compiled code follows its source map.
 */
export function functionLocation(fn: Function): SourceLocation | undefined {
  return locationOf(fn, inspector().locate(fn))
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
  const start = sourceLocation(location, source)
  return sourceMapOf(location)?.(start.line, start.column) ?? start
}

/** What a worker needs for the stack frames of a function. */
export function framePositions(
  location: InspectedLocation | undefined,
  source: FunctionSource,
): Pick<FunctionNode, 'location' | 'sourceMap'> {
  if (location === undefined || location.url === '') return { location: undefined }
  const start = sourceLocation(location, source)
  const map = sourceMapOf(location)
  const sourceMap = map && functionMap(source.text, start, map)
  return { location: start, ...(sourceMap !== undefined && { sourceMap }) }
}

function sourceMapOf({ scriptId, url, sourceMapUrl }: InspectedLocation): PositionMap | undefined {
  if (sourceMapUrl !== '' && !sourceMaps.has(scriptId))
    sourceMaps.set(scriptId, readSourceMap(scriptFile(url), sourceMapUrl))
  return sourceMaps.get(scriptId)
}

/** Finds the start of a function's source. V8 reports the position of its parameters, or of a class's constructor. */
function sourceLocation(location: InspectedLocation, source: FunctionSource | undefined): SourceLocation {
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
