/** An inclusive range of cells. Rows and columns count from 1. */
export interface Area {
  top: number
  left: number
  bottom: number
  right: number
}

export const WHOLE_SHEET: Area = { top: 1, left: 1, bottom: 1_048_576, right: 16_384 }

/** Parses `B7`, `B` or `7`. A missing part is 0, and both are 0 for invalid input. */
export function placeOf(reference: string): { column: number; row: number } {
  const [, letters = '', digits = ''] = /^\$?([a-z]{0,3})\$?([1-9]\d{0,6})?$/i.exec(reference) ?? []
  let column = 0
  for (let at = 0; at < letters.length; at++) column = 26 * column + (letters.charCodeAt(at) & 31)
  return { column, row: Number(digits) }
}

/** Reads `A1:C9`, `A5:C`, `A:C` or `5:9`. Undefined for anything else. */
export function areaOf(range: string): Area | undefined {
  const corners = range.split(':').map(placeOf)
  const [from, to] = corners
  if (from === undefined || to === undefined || corners.length > 2) return undefined
  if (corners.some(({ column, row }) => column + row === 0)) return undefined
  const area = {
    top: from.row || 1,
    left: from.column || 1,
    bottom: to.row || WHOLE_SHEET.bottom,
    right: to.column || WHOLE_SHEET.right,
  }
  return overlap(area, WHOLE_SHEET)
}

export function overlap(one: Area, other: Area): Area | undefined {
  const top = Math.max(one.top, other.top)
  const left = Math.max(one.left, other.left)
  const bottom = Math.min(one.bottom, other.bottom)
  const right = Math.min(one.right, other.right)
  return top <= bottom && left <= right ? { top, left, bottom, right } : undefined
}

export function contains({ top, left, bottom, right }: Area, row: number, column: number): boolean {
  return row >= top && row <= bottom && column >= left && column <= right
}

export function cellsIn({ top, left, bottom, right }: Area): number {
  return (bottom - top + 1) * (right - left + 1)
}

export function lettersOf(column: number): string {
  if (column === 0) return ''
  return lettersOf(Math.floor((column - 1) / 26)) + String.fromCharCode(65 + ((column - 1) % 26))
}

export function rangeOf({ top, left, bottom, right }: Area): string {
  return `${lettersOf(left)}${top}:${lettersOf(right)}${bottom}`
}
