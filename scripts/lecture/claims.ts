import { plainText, type Notebook } from './notebook-file.ts'

/** The whole text that a cell shows, a pattern in it, or a test of it, which may look at other cells. */
type Claim = string | RegExp | ((shown: string, shownBy: (id: string) => string) => boolean)

const BOOK_BYTES = 1_192_884
const SQUARES = '[ 1, 9, 25, 49, 81 ]'
/** Any job may get this note when a busy machine delays one of its tasks. */
const SKEW_NOTE = /^.*\. More: shoal job \S+$\n?/gm

/** What the text of the lecture says of its cells, by notebook and by the id of the cell. */
export const CLAIMS: Readonly<Record<string, Readonly<Record<string, Claim>>>> = {
  '1-lists': {
    loop: SQUARES,
    'filter-map': SQUARES,
    sum: '165',
    largest: '81',
    plan: /^collect of 8 partitions in 1 stage$/m,
    collect: SQUARES,
    lazy: '[ 0, 1, 4 ]',
    'mesh-sum': '165',
  },
  '2-too-large': {
    memory: '2',
    copies: listsAllPartitions,
    roles: shown => shown.match(/leader/g)?.length === 1 && shown.match(/^p\d/gm)?.length === 5,
    kill: /p5 was killed/,
    fewer: shown => listsAllPartitions(shown) && !shown.includes('p5'),
    read: 'true',
    // The cell ends only when every partition has had three copies.
    healed: shown => listsAllPartitions(shown) && !shown.includes('p5'),
    back: /p5 serves/,
    fetch: `{ result: 685, bytes: ${BOOK_BYTES} }`,
    locality: shown => {
      const [fetched, sent = 0] = column(shown, 'bytes to the notebook')
      const isRight = column(shown, 'lines').join() === '685,685'
      return isRight && fetched === BOOK_BYTES && sent > 0 && 100 * sent < BOOK_BYTES
    },
  },
  '3-map-and-reduce': {
    mean: /^4999999\.5$/m,
    parts: '[ [ 1, 1 ], [ 1, 1, 100 ] ]',
    wrong: '17.5',
    right: '20.8',
    words: /'call',\s+'me',\s+'ishmael'/,
    counts: /times\nthe +14150\nof /,
    chart: 'a chart of 10 values',
    plan: shown => stages(shown) === 2 && !shown.includes('Nothing has run'),
    dag: shown => stages(shown) === 3 && shown.includes('join'),
    means: 'a chart of 26 values',
  },
  '4-why-it-is-fast': {
    plan: shown => stages(shown) === 1 && shown.includes('×60'),
    sixty: /result: 1000059,/,
    ten: /result: 1000009,/,
    files: countsAllWhales,
    memory: countsAllWhales,
    chart: 'a chart of 12 values',
    orders: '12500',
    before: shown => shown.includes('parquet') && !shown.includes('reads only'),
    after: /reads only price, product; skips row groups/,
    unchanged: '[ 10, 20, 30 ] [ 1, 2, 3 ]',
  },
  '5-things-break': {
    expected: '2870',
    survived: /is dead$.*^2870$/ms,
    story: /sum \(fold\)/,
    checkpoint: /checkpoint.*×20/s,
    tomorrow: '2870',
  },
  '6-more-data': {
    letters: '1148858',
    one: shown => field(shown, 'training') < 10 && field(shown, 'test') > 70,
    all: /^24$/m,
    curve: shown =>
      /^ +300 +4\.7 +76\.9 .*^1000000 +56\.8 +58\.5 /ms.test(shown) &&
      column(shown, 'gap').every((gap, i, gaps) => gap < (gaps[i - 1] ?? Infinity)),
    chart: 'a chart of 16 values',
    'session-one': shown => savedChunks(shown) === '1,2',
    'session-two': shown => savedChunks(shown) === '3,4',
    same: 'true',
    gpu: /^with the label: p5$/m,
  },
  '7-sql': {
    query: /times\nthe +14150\nof /,
    frame: /times\nVARCHAR +\w+\nthe +14150\nof /,
    udf: /^opst +5 +post +tops$/m,
    stored: /^whale +1150$/m,
  },
}

/** These depend on timing, so only the outputs that are saved must meet them. */
const SAVED_CLAIMS: typeof CLAIMS = {
  // On a busy machine, repair may leave a fourth copy for a while, and a slow peer's copies are not counted.
  '2-too-large': {
    copies: shown => hasThreeCopies(shown) && shown.includes('p5'),
    fewer: shown => column(shown, 'copies').includes(2),
    healed: hasThreeCopies,
  },
  '4-why-it-is-fast': {
    ten: (shown, shownBy) => field(shown, 'seconds') > field(shownBy('sixty'), 'seconds'),
    memory: (shown, shownBy) =>
      Math.min(...column(shown, 'seconds')) < Math.min(...column(shownBy('files'), 'seconds')),
  },
  '5-things-break': { story: /is gone, with [1-9]/ },
  '6-more-data': { gpu: /^without the label: p[1-4]/m },
}

/** An exercise is unsolved as it is handed out, and its solution solves it. */
const EXERCISE_CLAIMS: Readonly<Record<string, Claim>> = {
  'exercise-1': /^Not yet/m,
  'exercise-2': /^Not yet/m,
  'solved-1': /^Correct\.$/m,
  'solved-2': /^Correct\.$/m,
}

/** One text for each cell that has failed, or shows something else than the lecture says. */
export function brokenClaims(name: string, { cells }: Notebook, { isSaved = false } = {}): string[] {
  const shownBy = (id: string): string =>
    plainText(cells.find(cell => cell.id === id)?.outputs ?? [])
      .replace(SKEW_NOTE, '')
      .trimEnd()
  const holds = (claim: Claim, shown: string): boolean =>
    typeof claim === 'string'
      ? claim === shown
      : claim instanceof RegExp
        ? claim.test(shown)
        : claim(shown, shownBy)
  const failed = cells
    .filter(({ outputs = [] }) => outputs.some(each => each.output_type === 'error'))
    .map(({ id }) => id)
  const exercises = Object.entries(EXERCISE_CLAIMS).filter(([id]) => cells.some(cell => cell.id === id))
  const timed = isSaved ? Object.entries(SAVED_CLAIMS[name] ?? {}) : []
  const untrue = [...Object.entries(CLAIMS[name] ?? {}), ...timed, ...exercises].flatMap(([id, claim]) =>
    holds(claim, shownBy(id)) ? [] : [id],
  )
  return [...new Set([...failed, ...untrue])].map(id => `${name}, cell ${id} shows:\n${shownBy(id)}`)
}

function listsAllPartitions(shown: string): boolean {
  return column(shown, 'copies').filter(copies => copies > 0).length === 10
}

function hasThreeCopies(shown: string): boolean {
  return column(shown, 'copies').filter(copies => copies === 3).length === 10
}

function countsAllWhales(shown: string): boolean {
  return column(shown, 'result').filter(whales => whales === 10 * 1150).length === 6
}

function savedChunks(shown: string): string | undefined {
  return shown.match(/(?<=^saved chunk )\d+/gm)?.join()
}

function stages(plan: string): number {
  return plan.match(/^stage \d/gim)?.length ?? 0
}

function field(shown: string, name: string): number {
  return Number(new RegExp(`${name}: ([\\d.]+)`).exec(shown)?.[1])
}

function column(shown: string, name: string): number[] {
  const [head = [], ...rows] = shown
    .split('\n')
    .map(line => line.trim().split(/ {2,}/))
    .filter(cells => cells.length > 1)
  return rows.map(row => Number(row[head.indexOf(name)]))
}
