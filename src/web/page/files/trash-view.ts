import type { Removal } from '../../api/api-types.ts'
import { linkTo } from '../data/address.ts'
import { bytes, clock, whole } from '../model/format.ts'
import { el, type Child } from '../parts/el.ts'
import { headline, loading, panel, sign } from '../parts/frames.ts'
import { table, type Column } from '../parts/table.ts'
import { mayChange, type ViewProps } from '../views/view-props.ts'
import { restore } from './file-changes.ts'
import { useListing } from './listing-state.ts'

/** What was removed and can be restored, the latest first. */
export function TrashView(props: ViewProps): Child {
  const { address, mesh, nowMs } = props
  const { answer, error, choice, filterField, status, announce } = useListing(
    'trash',
    [],
    address.query,
    mesh.appliedIndex,
  )
  if (error !== undefined)
    return headline({ level: 'bad', head: 'This cannot be shown.', text: error.message })
  if (answer === undefined) return loading()
  const onRestore = async (removal: Removal): Promise<void> => {
    const path = await restore(removal)
    if (path !== undefined) announce(['Restored ', el('a', { href: linkTo('files', path) }, path), '.'], true)
  }
  const columns: Column<Removal>[] = [
    [
      'Original path',
      ({ path, trashPath, type }) =>
        el('a', { href: linkTo('files', trashPath) }, type === 'file' ? path : [sign('▸'), `${path}/`]),
    ],
    ['Files', ({ files }) => whole(files), 'num wide'],
    ['Size', ({ sizeBytes }) => bytes(sizeBytes), 'num wide'],
    ['Removed', ({ deletedMs }) => clock(deletedMs, nowMs), 'num wide'],
    ['Expires', ({ expiresMs }) => clock(expiresMs, nowMs), 'num'],
  ]
  if (mayChange(props))
    columns.push([
      el('span.spoken', 'Actions'),
      removal =>
        el(
          'button.link',
          { 'aria-label': `Restore ${removal.path}`, onClick: () => void onRestore(removal) },
          'Restore',
        ),
      'num row-actions',
    ])
  return [
    headline({
      crumbs: [el('a', { href: '/files' }, 'Files'), ' / '],
      head: 'Trash',
      text: 'Removed files and folders can be restored for a day. They use disk space until then.',
    }),
    panel(
      { title: 'Latest removals', beside: el('div.actions.far', filterField) },
      status,
      answer.entries.length > 0
        ? table(answer.entries, columns, { kind: 'files', keyOf: ({ deletedMs }) => `${deletedMs}` })
        : el(
            'p.quiet',
            choice.filter === '' ? 'The trash is empty.' : `No path contains “${choice.filter}”.`,
          ),
      answer.more && el('p.quiet', 'There are older removals. The filter finds them.'),
    ),
  ]
}
