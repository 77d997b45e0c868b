import { damaged, type XmlVisitor } from './archive.ts'
import { areaOf, cellsIn, contains, lettersOf, placeOf, rangeOf, WHOLE_SHEET, type Area } from './areas.ts'
import { isoCell, numberCell, type Cell, type NumberStyle } from './cells.ts'
import { mebibytes, tooLarge, WORKBOOK_LIMITS } from './limits.ts'
import {
  append,
  isTrue,
  readSharedStrings,
  readStyles,
  StringItem,
  unescaped,
  type SheetEntry,
  type Workbook,
} from './workbook.ts'

/** Files name functions in English, whatever the language of their author. */
const SUM_OF_COLUMN = /^(?:SUBTOTAL\(|SUM\(\$?([A-Z]+)\$?\d+:\$?\1\$?\d+\)$)/

/** The cells of a sheet that are not empty. Each addition is checked against the limits before it takes memory. */
export class Grid {
  readonly merges: Area[] = []
  readonly #path: string
  /** Sparse arrays, indexed by row. */
  readonly #columns = new Map<number, (Cell | undefined)[]>()
  #area: Area | undefined
  #chars = 0

  constructor(path: string) {
    this.#path = path
  }

  /** The rectangle around all cells. */
  get area(): Readonly<Area> | undefined {
    return this.#area
  }

  columns(): number[] {
    return [...this.#columns.keys()].sort((one, other) => one - other)
  }

  get(row: number, column: number): Cell | undefined {
    return this.#columns.get(column)?.[row]
  }

  /** @throws SQL_REFUSED */
  set(row: number, column: number, cell: Cell): void {
    this.cover(row, column)
    this.#chars += cell.text.length
    if (this.#chars > WORKBOOK_LIMITS.decompressedBytes)
      throw tooLarge(
        this.#path,
        `its cells have more than ${mebibytes(WORKBOOK_LIMITS.decompressedBytes)} of text`,
      )
    if (!this.#columns.has(column)) this.#columns.set(column, [])
    this.#columns.get(column)![row] = cell
  }

  /** Extends the area to this place. @throws SQL_REFUSED */
  cover(row: number, column: number): void {
    const area = (this.#area ??= { top: row, left: column, bottom: row, right: column })
    area.top = Math.min(area.top, row)
    area.left = Math.min(area.left, column)
    area.bottom = Math.max(area.bottom, row)
    area.right = Math.max(area.right, column)
    if (cellsIn(area) > WORKBOOK_LIMITS.cells || area.right - area.left >= WORKBOOK_LIMITS.columns)
      throw tooManyCells(this.#path, `spans at least ${rangeOf(area)}`)
  }
}

function tooManyCells(path: string, size: string): Error {
  const { cells, columns } = WORKBOOK_LIMITS
  return tooLarge(
    path,
    `the sheet ${size}, and the limit is ${cells.toLocaleString('en')} cells in ${columns.toLocaleString('en')} columns`,
    `name a smaller part with read_xlsx(…, range = 'A1:F1000'), or save the sheet as CSV`,
  )
}

/** @param range Cells outside it are ignored. @throws BAD_CONTENT, SQL_REFUSED */
export async function readGrid(
  workbook: Workbook,
  { part }: SheetEntry,
  range: Area | undefined,
): Promise<Grid> {
  const { archive, stringsPart } = workbook
  await archive.verify(stringsPart === undefined ? [part] : [part, stringsPart])
  // Parsing would take several times as long to reach the limit.
  const values = range === undefined ? await archive.count(part, '</v>', WORKBOOK_LIMITS.cells) : 0
  if (values > WORKBOOK_LIMITS.cells)
    throw tooManyCells(archive.path, `has at least ${values.toLocaleString('en')} values`)
  const reader = new SheetReader(
    workbook,
    await readSharedStrings(workbook),
    await readStyles(workbook),
    range ?? WHOLE_SHEET,
  )
  await archive.parse(part, reader)
  return reader.grid
}

class SheetReader implements XmlVisitor {
  readonly grid: Grid
  readonly #workbook: Workbook
  readonly #strings: readonly string[]
  readonly #styleOf: (index: number) => NumberStyle
  readonly #range: Area
  readonly #inline = new StringItem()
  #row = 0
  #column = 0
  /** The cell that is open. */
  #cell: { type: string; style: number; formula?: string; stored?: string } | undefined
  /** The element in it that is open. */
  #inner = ''

  constructor(workbook: Workbook, strings: string[], styleOf: (index: number) => NumberStyle, range: Area) {
    this.grid = new Grid(workbook.archive.path)
    this.#workbook = workbook
    this.#strings = strings
    this.#styleOf = styleOf
    this.#range = range
  }

  open(element: string, { r, t = 'n', s = '0', ref = '' }: Readonly<Record<string, string>>): void {
    const cell = this.#cell
    if (cell !== undefined) {
      this.#inner = element
      if (element === 'v') cell.stored = ''
      else if (element === 'f') cell.formula = ''
      else this.#inline.open(element)
    } else if (element === 'c') {
      // Rows and cells without a reference follow the ones before them.
      const { row, column } = r === undefined ? { row: this.#row, column: this.#column + 1 } : placeOf(r)
      if (!contains(WHOLE_SHEET, row, column))
        throw damaged(this.#workbook.archive.path, `the cell ${r ?? `in row ${row}`} is outside the sheet`)
      this.#row = row
      this.#column = column
      this.#cell = { type: t, style: Number(s) }
    } else if (element === 'row') {
      this.#row = r === undefined ? this.#row + 1 : placeOf(r).row
      this.#column = 0
    } else if (element === 'mergeCell') {
      const area = areaOf(ref)
      if (area !== undefined) append(this.#workbook.archive, this.grid.merges, area)
    }
  }

  text(text: string): void {
    if (this.#inner === 'v') this.#cell!.stored += text
    else if (this.#inner === 'f') this.#cell!.formula += text
    else this.#inline.text(text)
  }

  close(element: string): void {
    this.#inner = ''
    this.#inline.close(element)
    if (element !== 'c' || this.#cell === undefined) return
    const inline = this.#inline.take()
    const cell = contains(this.#range, this.#row, this.#column) ? this.#value(inline) : undefined
    if (cell !== undefined) {
      if (SUM_OF_COLUMN.test(this.#cell.formula ?? '')) cell.isSum = true
      this.grid.set(this.#row, this.#column, cell)
    }
    this.#cell = undefined
  }

  #value(inline: string): Cell | undefined {
    const { type, style, formula, stored } = this.#cell!
    const hasFormula = formula !== undefined
    if (inline !== '') return textCell(inline)
    if (stored !== undefined && (type === 'str' || type === 'inlineStr')) return textCell(unescaped(stored))
    const value = stored?.trim() ?? ''
    if (value === '') return hasFormula ? { kind: 'uncomputed', text: '' } : undefined
    if (type === 's') return textCell(this.#strings[Number(value)] ?? this.#lacksString())
    if (type === 'b') return { kind: 'boolean', text: String(isTrue(value)) }
    if (type === 'e') return { kind: 'error', text: value }
    if (type === 'd') return isoCell(value, this.#styleOf(style))
    const cell = numberCell(value, this.#styleOf(style), this.#workbook.system)
    // XlsxWriter stores 0 as the result of every formula.
    return hasFormula && this.#workbook.isStale && value === '0' ? { ...cell, caveat: 'placeholder' } : cell
  }

  #lacksString(): never {
    throw damaged(
      this.#workbook.archive.path,
      `the text of ${lettersOf(this.#column)}${this.#row} is missing`,
    )
  }
}

/** A spreadsheet shows an empty text as an empty cell, and formulas use it for "no value". */
function textCell(text: string): Cell | undefined {
  return text === '' ? undefined : { kind: 'text', text }
}
