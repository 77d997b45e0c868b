import type { StreamStatus } from '../../api/api-types.ts'
import { linkTo } from '../data/address.ts'
import { clock, plural, sentences, shorten, took, whole } from '../model/format.ts'
import { entriesByBatch, shownStatus, entriesOf, type ListedEntry } from '../model/queries.ts'
import { el, percent, type Child } from '../parts/el.ts'
import { headline, loading, panel, statusPill } from '../parts/frames.ts'
import { useApi } from '../parts/hooks.ts'
import { table, type Column } from '../parts/table.ts'
import { jobTable } from './jobs-view.ts'
import type { ViewProps } from './view-props.ts'
import { REFRESH_MS } from './streams-panel.ts'

const EXPLAIN_BATCHES =
  "A batch's jobs are those that write with its txn or read its input, as long as the history has them. Rows are counted for writes with its txn."
const EXPLAIN_OFFSETS = 'Where the loop goes on in each partition. Up to 100 are listed.'
const SIZE_HEADINGS = { file: 'Files', version: 'Versions', row: 'Rows', offset: 'Offsets' }

/** One checkpoint: its backlog, its latest batches with their jobs, and its bad files or offsets. */
export function StreamView(props: ViewProps): Child {
  const { address, nowMs } = props
  const { answer, error } = useApi('streams', [], Math.floor(nowMs / REFRESH_MS))
  if (error !== undefined)
    return headline({ level: 'bad', head: 'The stream cannot be read.', text: error.message })
  if (answer === undefined) return loading()
  const stream = answer.find(({ name }) => name === address.rest)
  if (stream === undefined)
    return headline({
      level: 'bad',
      head: 'No such stream.',
      text: [`There is no checkpoint ${address.rest}. `, el('a', { href: '/jobs' }, 'All jobs and streams')],
    })
  const byBatch = entriesByBatch(entriesOf(props.jobs, nowMs), stream.id)
  const unfinished = byBatch.get((stream.lastBatch?.number ?? -1) + 1) ?? []
  return [
    streamHeadline(stream),
    badFilesPanel(stream),
    unfinished.length > 0 &&
      panel(
        { title: 'Jobs of the unfinished batch' },
        jobTable(unfinished.toReversed(), nowMs, 'whole', props),
      ),
    batchesPanel(stream, byBatch, nowMs),
    offsetsPanel(stream),
  ]
}

function streamHeadline({ name, source, holder, backlog, failedRun, error }: StreamStatus): Child {
  const text = sentences(
    source !== undefined && `It reads ${source}.`,
    backlog &&
      `Its backlog is ${plural(backlog.count, backlog.unit)}${backlog.isCurrent ? '' : ', as of the last batch'}.`,
    holder === undefined ? 'No program runs it now.' : `It is held by ${holder}.`,
  )
  return headline(
    { crumbs: [el('a', { href: '/jobs' }, 'Jobs'), ' / Streams'], head: `Stream ${name}`, text },
    error !== undefined && el('p.note.bad', error),
    failedRun &&
      el('p.note.bad', el('a', { href: linkTo('jobs', failedRun.jobId) }, 'Its last run has failed.')),
  )
}

function batchesPanel(
  { recentBatches: batches = [], backlog }: StreamStatus,
  byBatch: ReadonlyMap<number, ListedEntry[]>,
  nowMs: number,
): Child {
  const longestMs = Math.max(1, ...batches.map(({ durationMs }) => durationMs))
  const columns: Column<(typeof batches)[number]>[] = [
    ['Batch', ({ number }) => whole(number)],
    ['Jobs', ({ number }) => el('ul', byBatch.get(number)?.map(jobItem)), 'of-batch'],
    ['Done', ({ doneMs }) => clock(doneMs, nowMs), 'num wide'],
    [backlog === undefined ? 'Size' : SIZE_HEADINGS[backlog.unit], ({ size }) => whole(size), 'num'],
    ['Rows written', ({ writtenRows }) => (writtenRows === undefined ? '–' : whole(writtenRows)), 'num'],
    ['Took', ({ durationMs }) => took(durationMs), 'num'],
    [
      'Share',
      ({ durationMs }) => el('i.stage-0', { style: { width: percent(durationMs / longestMs) } }),
      'share wide',
    ],
  ]
  return panel(
    { title: 'Latest batches', explain: EXPLAIN_BATCHES },
    batches.length === 0
      ? el('p.quiet', 'None is recorded yet.')
      : table(batches.toReversed(), columns, { kind: 'timed batches' }),
  )
}

function jobItem(entry: ListedEntry): Child {
  const { jobId, name, startedMs, endedMs } = entry
  const status = shownStatus(entry)
  return el(
    'li',
    el('a', { href: linkTo('jobs', jobId) }, shorten(name || jobId, 80)),
    ' ',
    status !== 'done' && [statusPill(status), ' '],
    endedMs !== undefined && el('small', took(endedMs - startedMs)),
  )
}

function offsetsPanel({ offsets = [] }: StreamStatus): Child {
  if (offsets.length === 0) return undefined
  const columns: Column<(typeof offsets)[number]>[] = [
    ['Key', ({ key }) => key],
    ['Next offset', ({ offset }) => offset, 'num'],
  ]
  return panel(
    { title: 'Partitions', explain: EXPLAIN_OFFSETS },
    table(offsets, columns, { kind: 'jobs', keyOf: ({ key }) => key }),
  )
}

function badFilesPanel({ name, badFiles = 0, someBadFiles: files = [] }: StreamStatus): Child {
  if (files.length === 0) return undefined
  const fileCell = ({ path, reason }: (typeof files)[number]): Child => [
    path.startsWith('/') ? el('a', { href: linkTo('files', path) }, path) : path,
    el('small.failed', reason),
  ]
  return panel(
    { title: 'Bad files' },
    table(files, [['File', fileCell]], { kind: 'jobs', keyOf: ({ path }) => path }),
    badFiles > files.length &&
      el('p.quiet', el('code', `shoal streams files ${name}`), ` lists all ${whole(badFiles)}.`),
  )
}
