import type { ListedTable } from '../../../queries/stored-tables.ts'
import { sqlName } from '../model/sql-text.ts'
import { shorten } from '../model/format.ts'
import { el, type Child } from '../parts/el.ts'
import { empty, panel } from '../parts/frames.ts'

/** The stored tables and their columns. A click inserts a name at the cursor. */
export function tableList(
  { answer, error }: { answer?: ListedTable[]; error?: Error },
  insert: (text: string, isColumn: boolean) => void,
  refresh: () => void,
): Child {
  const button = (text: string, isColumn: boolean): Child =>
    el(
      'button',
      {
        class: isColumn ? 'plain' : 'link',
        title: 'Insert at the cursor',
        onClick: () => insert(text, isColumn),
      },
      el('code', text),
    )
  const entry = ({ name, type, columns, error }: ListedTable): Child =>
    el(
      'details',
      { key: name, open: answer!.length <= 3 },
      el('summary', el('b', name), type === 'view' && el('small', ' view')),
      el(
        'ul',
        el('li', button(`from ${sqlName(name)}`, false)),
        columns.map(column =>
          el(
            'li',
            button(sqlName(column.name), true),
            el('small', { title: column.type }, shorten(column.type, 20)),
          ),
        ),
        error !== undefined && el('li', el('small.bad', error)),
      ),
    )
  return panel(
    {
      title: 'Tables',
      kind: 'stored-tables',
      beside: el('button.far.link', { onClick: refresh }, 'Refresh'),
    },
    error !== undefined && el('p.note.warn', error.message),
    error === undefined && answer === undefined && el('p.quiet', 'Loading …'),
    answer?.length === 0 &&
      empty(
        'No tables yet. Query a file by its path, or store one:',
        "create table sales as\nfrom '/sales.csv'",
      ),
    answer?.map(entry),
  )
}
