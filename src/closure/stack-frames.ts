import { setBounded } from '../base/maps.ts'
import { mainGlobal } from '../base/process/realm.ts'
import type { SourceLocation } from './closure-graph.ts'

/**
 * Rewrites stack traces to the positions that the user wrote. They differ in compiled code, and in notebook and REPL
 * cells, into whose lines Shoal inserts code.
 */

/** Lines and columns count from 1. */
export type ColumnOf = (line: number, column: number) => number
export type PositionMap = (line: number, column: number) => SourceLocation | undefined

const FRAME = /^(\s+at (?:.*? \(|async )?)(.+):(\d+):(\d+)(?=\)?$)/
/** Beyond this number, the script that was registered first keeps its compiled positions. */
const SCRIPTS_MAX = 10_000

const cells = new Map<string, ColumnOf>()
const scripts = new Map<string, PositionMap>()

/** @param script The name that its frames have. */
export function registerPositions(script: string, map: PositionMap): void {
  if (scripts.size === 0) correctStacks()
  setBounded(scripts, script, map, SCRIPTS_MAX)
}

export function registerColumnMap(file: string, columnOf: ColumnOf): void {
  cells.set(file, columnOf)
  registerPositions(file, (line, column) => ({ file, line, column: columnOf(line, column) }))
}

export function originalColumn(file: string, line: number, column: number): number {
  return cells.get(file)?.(line, column) ?? column
}

/** Undefined if no map is registered for the script, or if it lacks the position. */
export function originalPosition({ file, line, column }: SourceLocation): SourceLocation | undefined {
  return scripts.get(file)?.(line, column)
}

/** The script and the position of a line of a stack trace. */
export function frameLocation(frame: string): SourceLocation | undefined {
  const [, , file, line, column] = FRAME.exec(frame) ?? []
  return file === undefined ? undefined : { file, line: Number(line), column: Number(column) }
}

function correctStacks(): void {
  // A realm without a formatter of its own uses that of the main realm.
  const format: unknown =
    Reflect.get(Error, 'prepareStackTrace') ?? Reflect.get(mainGlobal.Error, 'prepareStackTrace')
  if (typeof format !== 'function') return
  Error.prepareStackTrace = (error, sites): unknown => {
    const stack: unknown = format(error, sites)
    if (typeof stack !== 'string') return stack
    const lines = stack.split('\n')
    // The message may quote a stack that has been corrected already.
    return lines.map((line, at) => (at < lines.length - sites.length ? line : corrected(line))).join('\n')
  }
}

function corrected(frame: string): string {
  const at = frameLocation(frame)
  const original = at && originalPosition(at)
  if (original === undefined) return frame
  return frame.replace(
    FRAME,
    (_, lead: string) => `${lead}${original.file}:${original.line}:${original.column}`,
  )
}
