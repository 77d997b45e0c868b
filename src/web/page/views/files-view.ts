import { h } from 'preact'
import { useState } from 'preact/hooks'
import type { Listing } from '../../api/api-types.ts'
import { go, linkTo } from '../data/address.ts'
import { Refusal } from '../data/ask.ts'
import { bytes, clock, plural, whole } from '../model/words.ts'
import { classes, el, type Child } from '../parts/el.ts'
import { empty, headline, loading, panel, sign } from '../parts/frames.ts'
import { useAnswer } from '../parts/hooks.ts'
import { table, type Column } from '../parts/table.ts'
import { FilePanels } from './file-panels.ts'
import { uploadButton, uploadList } from './upload-list.ts'
import type { ViewProps } from './view-props.ts'

type Entry = Listing['entry']

/** What is there, and who has it? A folder is shown a page at a time, however large it is. */
export function FilesView({ address: { rest, query }, mesh, uploads, others, nowMs }: ViewProps): Child {
  const after = query.get('after') ?? ''
  const { answer, error } = useAnswer(
    'files',
    [
      ['path', `/${rest}`],
      ['after', after],
    ],
    `${mesh.appliedIndex} ${uploads.stored}`,
  )
  const [isDragging, setDragging] = useState(false)
  if (error !== undefined) {
    const head = error instanceof Refusal && error.status === 404 ? 'No such file.' : 'This cannot be shown.'
    return headline({
      level: 'bad',
      head,
      text: [`${error.message}. `, el('a', { href: '/files' }, 'All files')],
    })
  }
  if (answer === undefined) return loading()
  const { entry, entries, more } = answer
  const isFile = entry.type === 'file'
  const folder = isFile ? entry.path.slice(0, entry.path.lastIndexOf('/')) || '/' : entry.path
  // Only who has the token gets tickets.
  const mayUpload = others.ticket !== undefined && mesh.leader !== undefined
  const onDrag = (event: DragEvent): void => {
    if (!mayUpload || event.dataTransfer?.types.includes('Files') !== true) return
    event.preventDefault()
    setDragging(event.type === 'dragover')
    if (event.type === 'drop') uploads.add(folder, event.dataTransfer.files)
  }
  const columns: Column<Entry>[] = [
    ['Name', each => nameCell(each, after)],
    ['Size', ({ sizeBytes }) => bytes(sizeBytes), 'num'],
    ['Partitions', ({ partitions }) => partitions !== undefined && whole(partitions), 'num wide'],
    ['Changed', ({ modifiedMs }) => clock(modifiedMs, nowMs), 'num wide'],
  ]
  const listing = panel(
    {
      title: `In ${folder}`,
      kind: classes('listing', isDragging && 'target'),
      beside: mayUpload && uploadButton(uploads, folder),
    },
    uploadList(uploads),
    (more || after !== '') && pager(folder, after, answer),
    entries.length > 0
      ? table(entries, columns, {
          kind: 'files',
          keyOf: ({ name }) => name,
          isChosen: ({ path }) => path === entry.path,
        })
      : after === ''
        ? empty('This folder is empty.', `shoal fs put FILE ${shellWord(folder)}`)
        : el('p.quiet', `No name comes after ${after}.`),
  )
  return [
    filesHeadline(answer, nowMs),
    el(
      'div',
      { class: classes(isFile && 'pair'), onDragOver: onDrag, onDragLeave: onDrag, onDrop: onDrag },
      listing,
      isFile && h(FilePanels, { file: entry, mesh }),
    ),
  ]
}

function filesHeadline(
  { entry: { path, name, type, sizeBytes, partitions = 0, replication = 0, modifiedMs }, usage }: Listing,
  nowMs: number,
): Child {
  const above = path.split('/').slice(0, -1)
  const crumbs = above.map((part, at) => [
    el('a', { href: linkTo('files', above.slice(0, at + 1).join('/')) }, part || 'Files'),
    ' / ',
  ])
  const text =
    type === 'file'
      ? `${bytes(sizeBytes)} in ${plural(partitions, 'partition')}, replication factor ${replication}. Changed at ${clock(modifiedMs, nowMs)}.`
      : `${plural(usage.files, 'file')}, ${bytes(usage.sizeBytes)}; ${bytes(usage.storedBytes)} with all replicas.`
  return headline(path === '/' ? { head: 'Files', text } : { crumbs, head: name, text })
}

function nameCell({ path, name, type }: Entry, after: string): Child {
  return type === 'file'
    ? el('a', { href: linkTo('files', path, { after }) }, name)
    : el('a', { href: linkTo('files', path) }, sign('▸'), `${name}/`)
}

function pager(folder: string, after: string, { entries, more }: Listing): Child {
  const onKeyDown = ({ key, currentTarget }: KeyboardEvent & { currentTarget: HTMLInputElement }): void => {
    if (key === 'Enter') go(linkTo('files', folder, { after: currentTarget.value }))
  }
  return el(
    'div.pager',
    el('label', 'Names after ', el('input', { type: 'search', defaultValue: after, onKeyDown })),
    after !== '' && el('a.button', { href: linkTo('files', folder) }, 'First'),
    more && el('a.button', { href: linkTo('files', folder, { after: entries.at(-1)?.name ?? '' }) }, 'Next'),
  )
}

/** Commands stand there to be pasted, so a name must stay one word whatever is in it. */
function shellWord(text: string): string {
  return /^[\w/.-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`
}
