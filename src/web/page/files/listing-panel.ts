import type { Listing } from '../../api/api-types.ts'
import { linkTo } from '../data/address.ts'
import { bytes, clock, whole } from '../model/format.ts'
import { classes, el, type Child } from '../parts/el.ts'
import { empty, panel, sign } from '../parts/frames.ts'
import { table, type Column } from '../parts/table.ts'
import type { ViewProps } from '../views/view-props.ts'
import { isChangeable, makeFolder, moveToTrash, parentOf, rename, restore, TRASH } from './file-changes.ts'
import { leaveWithReport, type Choice, type ListingState } from './listing-state.ts'
import { uploadButton, uploadList } from './upload-list.ts'

type Entry = Listing['entry']
type State = ListingState<Listing>

/** By column. */
const SORTS = ['name', 'size', undefined, 'modified']

export function folderOf({ type, path }: Entry): string {
  return type === 'file' ? parentOf(path) : path
}

/** One page of a directory. It has fewer columns beside an open file. */
export function listingPanel(
  listing: Listing,
  state: State,
  { uploads, nowMs }: ViewProps,
  { mayWrite, isDragging }: { mayWrite: boolean; isDragging: boolean },
): Child {
  const { entry, entries, isPartial } = listing
  const { choice } = state
  const folder = folderOf(entry)
  const columns: Column<Entry>[] = [
    [sortButton('Name', 'name', state), each => nameCell(each, choice)],
    [sortButton('Size', 'size', state), ({ sizeBytes }) => bytes(sizeBytes), 'num'],
    ['Partitions', ({ partitions }) => partitions !== undefined && whole(partitions), 'num wide'],
    [sortButton('Changed', 'modified', state), ({ modifiedMs }) => clock(modifiedMs, nowMs), 'num'],
  ]
  if (mayWrite && entry.type !== 'file')
    columns.push([el('span.spoken', 'Actions'), each => rowActions(each, state), 'num wide row-actions'])
  const onNewFolder = async (): Promise<void> => {
    const path = await makeFolder(folder)
    if (path !== undefined) state.announce(['Created ', el('a', { href: linkTo('files', path) }, path), '.'])
  }
  return panel(
    {
      title: `In ${folder}`,
      kind: classes('listing', isDragging && 'target'),
      beside: el(
        'div.actions.far',
        state.filterField,
        mayWrite && [
          el('button', { onClick: () => void onNewFolder() }, 'New folder'),
          uploadButton(uploads, folder),
        ],
        el('a.button', { href: linkTo('files', TRASH) }, 'Open trash'),
      ),
    },
    state.status,
    uploadList(uploads),
    isPartial === true &&
      el('p.note.warn.report', 'This folder is too large to sort or filter whole. Later names are left out.'),
    pager(folder, choice, listing),
    entries.length > 0
      ? table(entries, columns, {
          kind: 'files',
          keyOf: ({ name }) => name,
          isChosen: ({ path }) => path === entry.path,
          sorted: [
            SORTS.indexOf(choice.sort || 'name'),
            choice.order === 'desc' ? 'descending' : 'ascending',
          ],
        })
      : nothing(folder, choice),
  )
}

function nothing(folder: string, { filter, after }: Choice): Child {
  if (after !== '') return el('p.quiet', `No name comes after ${after}.`)
  if (filter !== '') return el('p.quiet', `No name contains “${filter}”.`)
  return empty('This folder is empty.', `shoal fs put FILE ${shellWord(folder)}`)
}

/** The first click shows the largest or the latest first. */
function sortButton(title: string, sort: string, { choice, choose }: State): Child {
  const isActive = (choice.sort || 'name') === sort
  const isDescending = choice.order === 'desc'
  const willDescend = isActive ? !isDescending : sort !== 'name'
  const onClick = (): void => choose({ sort: sort === 'name' ? '' : sort, order: willDescend ? 'desc' : '' })
  return el('button.plain', { onClick }, title, isActive && sign(isDescending ? '↓' : '↑'))
}

function nameCell({ path, name, type }: Entry, choice: Choice): Child {
  const { sort, order } = choice
  return type === 'file'
    ? el('a', { href: linkTo('files', path, choice) }, name)
    : el('a', { href: linkTo('files', path, { sort, order }) }, sign('▸'), `${name}/`)
}

function rowActions(entry: Entry, { announce }: State): Child {
  const { path, name } = entry
  const onRename = async (): Promise<void> => {
    const to = await rename(entry)
    if (to !== undefined) announce(renamed(name, to), true)
  }
  const onTrash = async (): Promise<void> => {
    if (await moveToTrash(entry)) announce(trashed(name), true)
  }
  return (
    isChangeable(path) && [
      el('button.plain', { 'aria-label': `Rename ${name}`, onClick: () => void onRename() }, 'Rename'),
      el('button.plain', { 'aria-label': `Trash ${name}`, onClick: () => void onTrash() }, 'Trash'),
    ]
  )
}

/** Buttons for the open file or directory. On phones, where rows have none, these are the only ones. */
export function entryActions(entry: Entry, choice: Choice): Child {
  const isFile = entry.type === 'file'
  const query = isFile ? choice : {}
  const onRename = async (): Promise<void> => {
    const to = await rename(entry)
    if (to !== undefined) leaveWithReport(linkTo('files', to, query), renamed(entry.name, to))
  }
  const onTrash = async (): Promise<void> => {
    if (await moveToTrash(entry))
      leaveWithReport(linkTo('files', parentOf(entry.path), query), trashed(entry.name))
  }
  return [
    el('button', { onClick: () => void onRename() }, isFile ? 'Rename' : 'Rename folder'),
    el('button', { onClick: () => void onTrash() }, isFile ? 'Move to trash' : 'Move folder to trash'),
  ]
}

/** The button for an open file or directory that is in the trash. */
export function restoreButton(removal: NonNullable<Listing['removal']>): Child {
  const onRestore = async (): Promise<void> => {
    const path = await restore(removal)
    if (path !== undefined) leaveWithReport(linkTo('files', path), `Restored ${path}.`)
  }
  return el('button', { onClick: () => void onRestore() }, 'Restore')
}

function renamed(name: string, to: string): Child {
  return [`Renamed ${name} to `, el('a', { href: linkTo('files', to) }, to), '.']
}

function trashed(name: string): Child {
  return [`Moved ${name} to `, el('a', { href: linkTo('files', TRASH) }, 'the trash'), '.']
}

function pager(folder: string, choice: Choice, { entries, more }: Listing): Child {
  const link = (word: string, after: string): Child =>
    el('a.button', { href: linkTo('files', folder, { ...choice, after }) }, word)
  return (
    (more || choice.after !== '') &&
    el(
      'div.pager',
      choice.after !== '' && link('First', ''),
      more && link('Next', entries.at(-1)?.name ?? ''),
    )
  )
}

/** Shell-quotes a name, because users paste the displayed command. */
function shellWord(text: string): string {
  return /^[\w/.-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`
}
