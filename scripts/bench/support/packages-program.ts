/** `node packages-program.ts MESH_FOLDER plain|packages`: prints the times of a program's first job and of its later ones. */
import { addDays } from 'date-fns'
import sharp from 'sharp'
import { connect } from '../../../src/index.ts'
import { median, timeMs } from '../figures.ts'

/** Beside those that the closure imports: together they have some 10,000 files. */
const NAMED = [
  'ajv',
  'cheerio',
  'dayjs',
  'decimal.js',
  'lodash',
  'luxon',
  'marked',
  'p-limit',
  'pino',
  'turndown',
  'zod',
]
const LATER_JOBS = 50

const [from = '.', kind] = process.argv.slice(2)
const hasPackages = kind === 'packages'
await using mesh = await connect({ from, runtimeEnv: { packages: hasPackages ? NAMED : [] } })
const plain = (n: number): number => new Date(n).getDay()
const imported = (n: number): number => addDays(0, n).getDay() + sharp.concurrency()
const job = (): Promise<number> =>
  mesh
    .range(0, 6, 1, 6)
    .map(hasPackages ? imported : plain)
    .sum()

const firstMs = await timeMs(job)
const later: number[] = []
for (let i = 0; i < LATER_JOBS; i++) later.push(await timeMs(job))
console.log(JSON.stringify({ firstMs, laterMs: median(later) }))
