/** A cell runs with code inserted into its lines. Stack traces and the locations of functions get the columns that the user wrote. */

/** Lines and columns count from 1. */
export type ColumnOf = (line: number, column: number) => number

const FRAME = /(?<=\(|at (?:async )?)([^\s()]+):(\d+):(\d+)(?=\)?$)/

const cells = new Map<string, ColumnOf>()

export function registerColumnMap(file: string, columnOf: ColumnOf): void {
  if (cells.size === 0) correctStacks()
  cells.set(file, columnOf)
}

export function originalColumn(file: string, line: number, column: number): number {
  return cells.get(file)?.(line, column) ?? column
}

function correctStacks(): void {
  const format: unknown = Reflect.get(Error, 'prepareStackTrace')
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
  return frame.replace(
    FRAME,
    (_place, file: string, line: string, column: string) =>
      `${file}:${line}:${originalColumn(file, Number(line), Number(column))}`,
  )
}
