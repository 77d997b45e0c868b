import { h } from 'preact'
import { useState } from 'preact/hooks'
import type { Listing } from '../../api/api-types.ts'
import { linkTo } from '../data/address.ts'
import { ApiError } from '../data/api-client.ts'
import { codeOf, queryOf } from '../model/file-code.ts'
import { bytes, clock, plural, sentences } from '../model/format.ts'
import { classes, el, type Child } from '../parts/el.ts'
import { headline, loading } from '../parts/frames.ts'
import { mayChange, type ViewProps } from '../views/view-props.ts'
import { isChangeable, TRASH } from './file-changes.ts'
import { codePanel, FilePanels } from './file-panels.ts'
import { entryActions, folderOf, listingPanel, restoreButton } from './listing-panel.ts'
import { useListing } from './listing-state.ts'
import { previewPanel, usePreview } from './preview-panel.ts'
import { TrashView } from './trash-view.ts'

export function FilesView(props: ViewProps): Child {
  return h(`/${props.address.rest}` === TRASH ? TrashView : PathView, props)
}

/** The file browser for one path. Directories are paginated. */
function PathView(props: ViewProps): Child {
  const { address, mesh, uploads, nowMs } = props
  const version = `${mesh.appliedIndex} ${uploads.stored}`
  const state = useListing('files', [['path', `/${address.rest}`]], address.query, version)
  const { answer, error } = state
  const previewed = usePreview(answer, props)
  const [isDragging, setDragging] = useState(false)
  if (error !== undefined) {
    const head = error instanceof ApiError && error.status === 404 ? 'No such file.' : 'This cannot be shown.'
    return headline({
      level: 'bad',
      head,
      text: [`${error.message}. `, el('a', { href: '/files' }, 'All files')],
    })
  }
  if (answer === undefined) return loading()
  const { entry, format, removal } = answer
  const { path, name } = entry
  const isFile = entry.type === 'file'
  const mayWrite = mayChange(props) && isChangeable(path)
  const onDrag = (event: DragEvent): void => {
    if (!mayWrite || event.dataTransfer?.types.includes('Files') !== true) return
    event.preventDefault()
    setDragging(event.type === 'dragover')
    if (event.type === 'drop') uploads.add(folderOf(entry), event.dataTransfer.files)
  }
  const download = linkTo('webhdfs/v1', path, {
    op: 'OPEN',
    data: 'true',
    stale: mesh.leader === undefined ? 'true' : '',
  })
  const actions = [
    format !== undefined &&
      el('a.button.primary', { href: linkTo('sql', '', { q: queryOf(path) }) }, 'Open in SQL'),
    isFile && el('a.button', { href: download, download: name }, 'Download'),
    mayWrite && path !== '/' && entryActions(entry, state.choice),
    mayChange(props) && removal !== undefined && restoreButton(removal),
  ]
  return [
    filesHeadline(answer, nowMs, actions.some(Boolean) && el('div.actions.entry-actions', actions)),
    previewed !== undefined && previewPanel(previewed),
    el(
      'div',
      { class: classes(isFile ? 'pair' : 'column'), onDragOver: onDrag, onDragLeave: onDrag, onDrop: onDrag },
      !isFile && format !== undefined && codePanel(codeOf(path, format)),
      listingPanel(answer, state, props, { mayWrite, isDragging }),
      isFile && h(FilePanels, { file: entry, format, delimiter: previewed?.preview?.delimiter, mesh }),
    ),
  ]
}

function filesHeadline({ entry, usage, format, removal }: Listing, nowMs: number, actions: Child): Child {
  const { path, name, type, sizeBytes, partitions = 0, replication = 0, modifiedMs } = entry
  const above = path.split('/').slice(0, -1)
  const crumbs = above.map((part, at) => [
    el('a', { href: linkTo('files', above.slice(0, at + 1).join('/')) }, part || 'Files'),
    ' / ',
  ])
  const size =
    type === 'file'
      ? `${bytes(sizeBytes)} in ${plural(partitions, 'partition')}, replication factor ${replication}. Changed at ${clock(modifiedMs, nowMs)}.`
      : `${format === 'delta' ? 'A Delta table in ' : ''}${plural(usage.files, 'file')}, ${bytes(usage.sizeBytes)}; ${bytes(usage.storedBytes)} with all replicas.`
  const text = sentences(
    size,
    removal && `It was ${removal.path}, and is in the trash until ${clock(removal.expiresMs, nowMs)}.`,
  )
  return headline(path === '/' ? { head: 'Files', text } : { crumbs, head: name, text }, actions)
}
