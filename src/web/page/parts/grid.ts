import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { truncateToFit } from '../../../base/printable.ts'
import { isNumeric } from '../../../rows/types/data-type.ts'
import { parseSqlType } from '../../../rows/types/duckdb-types.ts'
import type { Cell, ResultColumn } from '../model/result-rows.ts'
import { whole } from '../model/format.ts'
import { classes, el, type Child } from './el.ts'
import { scrolling } from './table.ts'

const ROWS_SHOWN = 15
const ROW_PX = 28
/** Browsers cap an element's height near 17 million pixels. Beyond this, a row takes less of the scroll bar. */
const SCROLL_PX_MAX = 8_000_000
const CELL_CHARS_MAX = 48
const DETAIL_CHARS_MAX = 20_000

export interface GridProps {
  label: string
  columns: readonly ResultColumn[]
  /** It may grow. Give the grid a new `key` for other rows. */
  count: number
  rowAt: (index: number) => readonly Cell[]
}

type Place = readonly [row: number, column: number]

/** A virtualized grid: only the visible rows are in the DOM. The selected cell is shown in full below. */
export function Grid({ label, columns, count, rowAt }: GridProps): Child {
  const activeId = useId()
  const scroller = useRef<HTMLDivElement>(null)
  /** In characters. They only grow, so that columns do not jitter while one scrolls. */
  const widths = useRef<number[]>([]).current
  const [scrolled, setScrolled] = useState(0)
  const [active, setActive] = useState<Place>()
  const shown = Math.min(count, ROWS_SHOWN)
  const lastFirst = count - shown
  const first = Math.min(scrolled, lastFirst)
  const scrollPx = Math.min(lastFirst * ROW_PX, SCROLL_PX_MAX)
  useLayoutEffect(() => {
    document.getElementById(activeId)?.scrollIntoView({ block: 'nearest', inline: 'nearest' })
  }, [active])

  const onScroll = (): void =>
    setScrolled(Math.max(0, Math.round((scroller.current!.scrollTop / (scrollPx || 1)) * lastFirst)))
  const onKeyDown = (event: KeyboardEvent): void => {
    const corner: Place = [first, 0]
    // The first arrow key selects the first visible cell.
    const to =
      active === undefined && event.key.startsWith('Arrow') && !event.altKey
        ? corner
        : moved(event, active ?? corner)
    if (to === undefined || count === 0) return
    event.preventDefault()
    const row = within(to[0], 0, count - 1)
    const top = within(first, row - shown + 1, row)
    scroller.current!.scrollTop = (top / (lastFirst || 1)) * scrollPx
    setScrolled(top)
    setActive([row, within(to[1], 0, columns.length - 1)])
  }

  const kinds = columns.map(({ type }) => isNumeric(parseSqlType(type)) && 'num')
  const cell = (value: Cell, row: number, column: number): Child => {
    const text = truncateToFit(value ?? 'NULL', CELL_CHARS_MAX).replaceAll(/\r?\n|\r/g, '↵')
    const isActive = active?.[0] === row && active[1] === column
    widths[column] = Math.max(widths[column] ?? 0, text.length)
    return el(
      'td',
      {
        id: isActive ? activeId : undefined,
        class: classes(kinds[column], value === null && 'null', isActive && 'active'),
        onClick: () => setActive([row, column]),
      },
      text,
    )
  }
  const rows = Array.from({ length: shown }, (_, at) => first + at).map(row =>
    el(
      'tr',
      { 'aria-rowindex': row + 2 },
      el('th.num', { scope: 'row' }, whole(row + 1)),
      rowAt(row).map((value, column) => cell(value, row, column)),
    ),
  )
  const titles = columns.map(({ name, type }, column) =>
    el(
      'th',
      { scope: 'col', class: classes(kinds[column]), title: `${name} ${type}` },
      el('b', { style: { minWidth: `${widths[column] ?? 0}ch` } }, truncateToFit(name, CELL_CHARS_MAX)),
      el('small', truncateToFit(type, CELL_CHARS_MAX / 2)),
    ),
  )
  const isActiveShown = active !== undefined && active[0] >= first && active[0] < first + shown
  const table = el(
    'table',
    {
      role: 'grid',
      tabindex: 0,
      'aria-label': label,
      'aria-readonly': true,
      'aria-rowcount': count + 1,
      'aria-activedescendant': isActiveShown ? activeId : undefined,
      onKeyDown,
    },
    el(
      'thead',
      el('tr', { 'aria-rowindex': 1 }, el('th.num', { scope: 'col' }, el('span.spoken', 'Row')), titles),
    ),
    el('tbody', rows),
  )
  return [
    el(
      'div.grid',
      { ref: scroller, onScroll },
      // The margin makes the box as high as the table, and the spacer its overflow.
      el(
        'div',
        { style: { marginBottom: `${-scrollPx}px` } },
        table,
        el('div', { style: { height: `${scrollPx}px` } }),
      ),
    ),
    active !== undefined && detail(columns[active[1]], active[0], rowAt(active[0])[active[1]]),
  ]
}

function detail(column: ResultColumn | undefined, row: number, value: Cell | undefined): Child {
  return el(
    'div.grid-detail',
    el('small', `Row ${whole(row + 1)} · ${column?.name} · ${column?.type}`),
    scrolling('Selected value', el('pre', truncateToFit(value ?? 'NULL', DETAIL_CHARS_MAX))),
  )
}

/** The cell to which a key moves the selection, before clamping. */
function moved({ key, ctrlKey, metaKey, altKey }: KeyboardEvent, [row, column]: Place): Place | undefined {
  const isFar = ctrlKey || metaKey
  const places: Partial<Record<string, Place>> = {
    ArrowUp: [isFar ? 0 : row - 1, column],
    ArrowDown: [isFar ? Infinity : row + 1, column],
    ArrowLeft: [row, column - 1],
    ArrowRight: [row, column + 1],
    PageUp: [row - ROWS_SHOWN, column],
    PageDown: [row + ROWS_SHOWN, column],
    Home: [isFar ? 0 : row, 0],
    End: [isFar ? Infinity : row, Infinity],
  }
  return altKey ? undefined : places[key]
}

function within(value: number, least: number, most: number): number {
  return Math.min(Math.max(value, least), most)
}
