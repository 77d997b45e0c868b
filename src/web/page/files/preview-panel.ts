import { h } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { Listing, Preview } from '../../api/api-types.ts'
import { send } from '../data/api-client.ts'
import { plural } from '../model/format.ts'
import { el, type Child } from '../parts/el.ts'
import { panel } from '../parts/frames.ts'
import { Grid } from '../parts/grid.ts'
import { hasToken, type ViewProps } from '../views/view-props.ts'

/** It is loading while it has neither a preview nor a reason for lacking one. */
export interface PreviewState {
  /** Changes with the content. */
  version: string
  preview?: Preview
  reason?: string
}

/** Undefined if the entry is not a table. The preview is refetched only when the content changes. */
export function usePreview(listing: Listing | undefined, props: ViewProps): PreviewState | undefined {
  const [got, setGot] = useState<PreviewState>()
  const path = listing?.format === undefined ? undefined : listing.entry.path
  const version = listing === undefined ? '' : versionOf(listing)
  const obstacle = !hasToken(props)
    ? 'A preview needs the access token.'
    : props.mesh.leader === undefined
      ? 'A preview needs a leader.'
      : undefined
  const isStale = got?.version !== version
  // As in `useApi`, a new version does not cancel the request, or a table that is being written would never show.
  useEffect(() => {
    if (path === undefined || obstacle !== undefined || !isStale) return undefined
    const request = new AbortController()
    const { signal } = request
    send('POST', `/api/v1/files/preview?${new URLSearchParams({ path }).toString()}`, { signal })
      .then(response => response.json())
      .then(
        (preview: Preview) => setGot({ version, preview }),
        (error: Error) => signal.aborted || setGot({ version, reason: error.message }),
      )
    return () => request.abort()
  }, [path, obstacle, isStale, got])
  if (path === undefined) return undefined
  return got ?? { version, ...(obstacle !== undefined && { reason: obstacle }) }
}

function versionOf({ entry, usage }: Listing): string {
  return entry.type === 'file' ? `${entry.fileId} ${entry.sizeBytes}` : `${usage.files} ${usage.sizeBytes}`
}

export function previewPanel({ version, preview, reason }: PreviewState): Child {
  if (preview === undefined)
    return panel(
      { title: 'Preview', kind: reason === undefined ? 'preview-loading' : '' },
      el('p.quiet', reason ?? 'Reading the first rows …'),
    )
  const { columns, rows, warnings, moreRows, moreColumns } = preview
  const extent = (count: number, noun: string, isCut: boolean): string =>
    `${isCut ? 'the first ' : ''}${plural(count, noun)}`
  const summary = `Showing ${extent(rows.length, 'row', moreRows)} and ${extent(columns.length, 'column', moreColumns)}`
  return panel(
    { title: 'Preview', beside: el('span.quiet', summary) },
    warnings.map(text => el('p.note.warn.report', text)),
    h(Grid, { key: version, label: 'First rows', columns, count: rows.length, rowAt: index => rows[index]! }),
  )
}
