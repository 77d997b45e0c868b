import { byName } from '../../../base/units.ts'
import type { ApiResponses, Listing, MeshState, TableFormat } from '../../api/api-types.ts'
import { codeOf } from '../model/file-code.ts'
import { bytes, shortName, whole } from '../model/format.ts'
import { classes, el, type Child } from '../parts/el.ts'
import { panel } from '../parts/frames.ts'
import { useApi, useQueryParam } from '../parts/hooks.ts'
import { scrolling, table, type Column } from '../parts/table.ts'
import { namesOf } from '../views/view-props.ts'

type PartitionLocation = ApiResponses['files/locate']['partitions'][number]

const ROWS_AT_ONCE = 200
/** Above this many peers, each row lists its holders instead of having a column per peer. */
const PEER_COLUMNS_MAX = 9
const LINES_SHOWN = 12
const EXPLAIN = 'Each row is a partition. The file can be read as long as every row has a full square.'

interface FileProps {
  file: Listing['entry']
  format: TableFormat | undefined
  /** As detected by the preview. */
  delimiter: string | undefined
  mesh: MeshState
}

/** One file's replica locations, its first lines, and a code snippet that reads it. */
export function FilePanels({ file, format, delimiter, mesh }: FileProps): Child {
  const { path, fileId, sizeBytes } = file
  const { underReplicated, missing, short, slotsMoving } = mesh.files
  const located = useApi(
    'files/locate',
    [['path', path]],
    [fileId, sizeBytes, underReplicated, missing, short, slotsMoving, mesh.peers.length].join(),
  )
  const mayBeText = format !== 'parquet' && format !== 'xlsx'
  const head = useApi(
    'files/head',
    mayBeText ? [['path', path]] : undefined,
    [fileId, sizeBytes, missing].join(),
  )
  const [first = 0, setFirst] = useQueryParam('partition')
  const places = located.answer?.partitions ?? []
  const turn = (word: string, to: number): Child =>
    el(
      'button',
      { disabled: to <= -ROWS_AT_ONCE || to >= places.length, onClick: () => setFirst(Math.max(0, to)) },
      word,
    )
  const text = head.answer?.text?.split(/\r?\n/, LINES_SHOWN).join('\n')
  const kind = format ?? (head.answer !== undefined && text === undefined ? 'binary' : 'text')
  return el(
    'div.column',
    codePanel(codeOf(path, kind, delimiter)),
    mayBeText &&
      panel(
        { title: 'First lines' },
        text === undefined || text === ''
          ? el(
              'p.quiet',
              head.error?.message ??
                (head.answer === undefined ? '…' : text === '' ? 'It is empty.' : 'It is not text.'),
            )
          : scrolling('Text', el('pre.lines', text)),
      ),
    panel(
      {
        title: 'Replica locations',
        explain: EXPLAIN,
        beside:
          places.length > ROWS_AT_ONCE &&
          el('span.far', turn('Earlier', first - ROWS_AT_ONCE), ' ', turn('Later', first + ROWS_AT_ONCE)),
      },
      located.error === undefined
        ? scrolling('Partitions', holderTable(places.slice(first, first + ROWS_AT_ONCE), mesh))
        : el('p.quiet', located.error.message),
    ),
  )
}

export function codePanel(code: string): Child {
  return panel({ title: 'Use it' }, el('pre', code))
}

function holderTable(places: readonly PartitionLocation[], mesh: MeshState): Child {
  const nameOf = namesOf(mesh)
  const members = mesh.members.filter(({ state }) => state !== 'left').sort((a, b) => byName(a.name, b.name))
  // Live holders come first.
  const replica = ({ holders, live }: PartitionLocation, peerId: string): Child => {
    const at = holders.findIndex(holder => holder === peerId)
    return (
      at >= 0 &&
      el('i.held', {
        class: classes(at >= live && 'gone'),
        role: 'img',
        'aria-label': at < live ? 'a replica' : 'a lost replica',
      })
    )
  }
  const holders: Column<PartitionLocation>[] =
    members.length > PEER_COLUMNS_MAX
      ? [
          [
            'Held by',
            place =>
              place.holders.map(holder => el('span.holder', replica(place, holder), ` ${nameOf(holder)}`)),
          ],
        ]
      : members.map(({ peerId, name }) => [
          el('span', { title: name }, shortName(name, 9)),
          place => replica(place, peerId),
          'middle',
        ])
  return table(
    places,
    [['Partition', ({ index }) => whole(index)], ['Size', place => bytes(place.bytes), 'num'], ...holders],
    { kind: 'dense' },
  )
}
