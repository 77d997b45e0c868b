import { byName } from '../../../base/units.ts'
import type { Answers, Listing, MeshNow } from '../../api/api-types.ts'
import { linkTo } from '../data/address.ts'
import { bytes, shortName, whole } from '../model/words.ts'
import { classes, el, type Child } from '../parts/el.ts'
import { panel } from '../parts/frames.ts'
import { useAnswer, useInAddress } from '../parts/hooks.ts'
import { scrolling, table, type Column } from '../parts/table.ts'
import { namesOf } from './view-props.ts'

type Place = Answers['files/locate']['partitions'][number]

const ROWS_AT_ONCE = 200
/** Of more peers, each row names its holders. */
const PEER_COLUMNS_MAX = 9
const LINES_SHOWN = 12
const EXPLAIN = 'Each row is a partition. The file can be read as long as every row has a full square.'

/** One file: where its partitions are, how it begins, and the line of code that reads it. */
export function FilePanels({ file, mesh }: { file: Listing['entry']; mesh: MeshNow }): Child {
  const { path, name, fileId, sizeBytes } = file
  const { underReplicated, missing, short, slotsMoving } = mesh.files
  const located = useAnswer(
    'files/locate',
    [['path', path]],
    [fileId, sizeBytes, underReplicated, missing, short, slotsMoving, mesh.peers.length].join(),
  )
  const head = useAnswer('files/head', [['path', path]], [fileId, sizeBytes, missing].join())
  const [first = 0, setFirst] = useInAddress('partition')
  const places = located.answer?.partitions ?? []
  const turn = (word: string, to: number): Child =>
    el(
      'button',
      { disabled: to <= -ROWS_AT_ONCE || to >= places.length, onClick: () => setFirst(Math.max(0, to)) },
      word,
    )
  const href = linkTo('webhdfs/v1', path, {
    op: 'OPEN',
    data: 'true',
    stale: mesh.leader === undefined ? 'true' : '',
  })
  const text = head.answer?.text?.split(/\r?\n/, LINES_SHOWN).join('\n')
  return el(
    'div.column',
    panel(
      { title: 'How it begins', beside: el('a.button.far', { href, download: name }, 'Download') },
      text === undefined || text === ''
        ? el(
            'p.quiet',
            head.error?.message ??
              (head.answer === undefined ? '…' : text === '' ? 'It is empty.' : 'It is not text.'),
          )
        : scrolling('First lines', el('pre.lines', text)),
    ),
    panel(
      {
        title: 'Which peer holds what',
        explain: EXPLAIN,
        beside:
          places.length > ROWS_AT_ONCE &&
          el('span.far', turn('Earlier', first - ROWS_AT_ONCE), ' ', turn('Later', first + ROWS_AT_ONCE)),
      },
      located.error === undefined
        ? scrolling('Partitions', holderTable(places.slice(first, first + ROWS_AT_ONCE), mesh))
        : el('p.quiet', located.error.message),
    ),
    panel(
      { title: 'Use it' },
      el(
        'pre',
        `await mesh.${readerOf(name)}(${JSON.stringify(path.replaceAll(/[*?[\]{}\\]/g, String.raw`\$&`))}).take(5)`,
      ),
    ),
  )
}

function holderTable(places: readonly Place[], mesh: MeshNow): Child {
  const nameOf = namesOf(mesh)
  const members = mesh.members.filter(({ state }) => state !== 'left').sort((a, b) => byName(a.name, b.name))
  // Living holders come first.
  const copy = ({ holders, live }: Place, peerId: string): Child => {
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
  const holders: Column<Place>[] =
    members.length > PEER_COLUMNS_MAX
      ? [
          [
            'Held by',
            place =>
              place.holders.map(holder => el('span.holder', copy(place, holder), ` ${nameOf(holder)}`)),
          ],
        ]
      : members.map(({ peerId, name }) => [
          el('span', { title: name }, shortName(name, 9)),
          place => copy(place, peerId),
          'middle',
        ])
  return table(
    places,
    [['Partition', ({ index }) => whole(index)], ['Size', place => bytes(place.bytes), 'num'], ...holders],
    { kind: 'dense' },
  )
}

function readerOf(name: string): string {
  const ending = /\.(\w+?)(?:\.gz|\.zst)?$/.exec(name.toLowerCase())?.[1]
  if (ending === 'csv' || ending === 'tsv') return 'csv'
  if (ending === 'jsonl' || ending === 'ndjson') return 'jsonLines'
  return ending === 'parquet' ? 'parquet' : 'textFile'
}
