import { el, type Child } from './el.ts'

/** Title, cell renderer and classes: `num` aligns right, and `wide` is hidden on phones. */
export type Column<Row> = [title: Child, cell: (row: Row) => Child, kind?: string]

export interface TableOptions<Row> {
  kind: string
  /** Keeps the focus with its row when rows come and go. */
  keyOf?: (row: Row) => string
  isChosen?: (row: Row) => boolean
  /** The column by which the rows are sorted, for screen readers. */
  sorted?: [column: number, order: 'ascending' | 'descending']
  foot?: Child
}

/** The first column names the rows. */
export function table<Row>(
  rows: readonly Row[],
  columns: readonly Column<Row>[],
  { kind, keyOf, isChosen, sorted, foot }: TableOptions<Row>,
): Child {
  const titles = columns.map(([title, , kind], at) =>
    el('th', { scope: 'col', class: kind, 'aria-sort': at === sorted?.[0] ? sorted[1] : undefined }, title),
  )
  const cells = (row: Row): Child =>
    columns.map(([, cell, kind], at) =>
      at === 0 ? el('th', { scope: 'row', class: kind }, cell(row)) : el('td', { class: kind }, cell(row)),
    )
  const body = rows.map(row =>
    el('tr', { key: keyOf?.(row), class: isChosen?.(row) === true ? 'chosen' : '' }, cells(row)),
  )
  return el(
    'table',
    { class: kind },
    el('thead', el('tr', titles)),
    el('tbody', body),
    foot !== undefined && el('tfoot', foot),
  )
}

/** A scroll container that is keyboard-accessible. */
export function scrolling(label: string, content: Child): Child {
  return el('div.scroll', { tabindex: 0, role: 'group', 'aria-label': label }, content)
}
