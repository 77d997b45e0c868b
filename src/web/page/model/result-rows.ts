import { containsType, type DataType } from '../../../rows/types/data-type.ts'

/** Results of queries, as `POST /api/v1/sql` sends them. Rows stay text until they are shown. */

export interface ResultColumn {
  name: string
  type: string
}

/** A number has all its digits, and a nested value is JSON. */
export type Cell = string | null

export interface QueryFailure {
  message: string
  details?: Record<string, unknown>
}

const STRUCTURE = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]/g

/** The values of a JSON object, in order. `JSON.parse` would round numbers, and reorder keys that are numbers. */
export function cellsOf(line: string): Cell[] {
  const cells: Cell[] = []
  let depth = 0
  let start = 0
  for (const { 0: token, index } of line.matchAll(STRUCTURE)) {
    if (depth === 1 && token === ':') start = index + 1
    if (depth === 1 && (token === ',' || token === '}')) cells.push(cellOf(line.slice(start, index).trim()))
    if (token === '{' || token === '[') depth++
    if (token === '}' || token === ']') depth--
  }
  return cells
}

/** JSON drops the trailing zeros of a decimal. With them, the points of a column line up. */
export function withScale(cell: Cell, type: DataType): Cell {
  if (type.kind !== 'decimal') return cell
  const [, integer, fraction = ''] = /^(-?\d+)(?:\.(\d+))?$/.exec(cell ?? '') ?? []
  if (integer === undefined) return cell
  const digits = fraction.replace(/0+$/, '').padEnd(type.scale, '0')
  return digits === '' ? integer : `${integer}.${digits}`
}

const VALUE_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],]|-?\d[\d.eE+-]*/g

/** JSON has a FLOAT with the digits of a DOUBLE, as in 19.989999771118164. This leaves those that identify it, at any depth. */
export function withShortFloats(cell: Cell, type: DataType): Cell {
  if (cell === null || !containsType(type, isSingle)) return cell
  const open: { type: DataType | undefined; index: number }[] = []
  const current = (): DataType | undefined => {
    const parent = open.at(-1)
    return parent === undefined ? type : partOf(parent.type, parent.index)
  }
  return cell.replaceAll(VALUE_TOKEN, token => {
    if (token === '{' || token === '[') open.push({ type: current(), index: 0 })
    else if (token === '}' || token === ']') open.pop()
    else if (token === ',') open.at(-1)!.index++
    else if (!token.startsWith('"') && isSingle(current())) return shortFloat(token)
    return token
  })
}

function isSingle(type: DataType | undefined): boolean {
  return type?.kind === 'float' && type.bits === 32
}

function partOf(type: DataType | undefined, index: number): DataType | undefined {
  if (type?.kind === 'list') return type.item
  if (type?.kind === 'map') return type.value
  return type?.kind === 'struct' ? type.fields[index]?.type : undefined
}

function shortFloat(text: string): string {
  const value = Number(text)
  for (let digits = 1; digits <= 9; digits++) {
    const short = Number(value.toPrecision(digits))
    if (Math.fround(short) === value) return short === value ? text : String(short)
  }
  return text
}

function cellOf(json: string): Cell {
  if (json === 'null') return null
  return json.startsWith('"') ? JSON.parse(json) : json
}

/** Incremental parser for a JSON result. Chunks may end anywhere. */
export class ResultReader {
  head: { command: string; columns: ResultColumn[] } | undefined
  /** One for each row, for `cellsOf`. */
  readonly lines: string[] = []
  /** Absent until the last line has arrived. */
  end: { warnings?: string[]; error?: QueryFailure } | undefined
  chars = 0
  #partial = ''

  add(text: string): void {
    this.chars += text.length
    const lines = text.split('\n')
    lines[0] = this.#partial + lines[0]!
    this.#partial = lines.pop()!
    for (const line of lines) {
      if (this.head === undefined) this.head = JSON.parse(`${line}]}`)
      else if (line.startsWith('{')) this.lines.push(line)
      // A failed result lacks its closing brace.
      else this.end = JSON.parse(`{${line.slice(2)}${line.startsWith('],"error"') ? '}' : ''}`)
    }
  }
}
