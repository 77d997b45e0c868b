export const FILE_ROWS = 10
export const COLUMNS = { id: 'BIGINT', shop: 'VARCHAR' } as const

export interface Event {
  id: number
  shop: string
}

/** A small file of JSON Lines. The ids of consecutive files count up from 0. */
export function eventsOf(file: number): string {
  const ids = Array.from({ length: FILE_ROWS }, (_, row) => file * FILE_ROWS + row)
  return ids.map(id => `${JSON.stringify({ id, shop: `shop ${id % 7}` })}\n`).join('')
}

/** The sum of the ids in the first files. */
export function idSumOf(files: number): number {
  const rows = files * FILE_ROWS
  return (rows * (rows - 1)) / 2
}
