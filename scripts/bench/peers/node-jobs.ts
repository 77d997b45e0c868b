/**
 * The jobs as a careful programmer writes them for one thread. Lines are parsed as Shoal's jobs parse them. The
 * process reads an order from each line of its input, and prints a line with the answer.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { linesOf } from '../support/bench-rows.ts'
import { assign, emptyClusters, meansOf } from './k-means.ts'
import {
  CENTRES,
  DIMENSIONS,
  ITERATIONS,
  KEY_CHARACTERS,
  RATE,
  RECORD_BYTES,
  TOKENISERS,
  type JobName,
  type Order,
} from './workloads.ts'

const JOBS: Record<JobName, (order: Order) => Promise<number[]> | number[]> = {
  words: order => wordCount(order, TOKENISERS.words),
  'words-split': order => wordCount(order, TOKENISERS['words-split']),
  'words-unrecognised': order => wordCount(order, TOKENISERS['words-unrecognised']),

  async sums({ inputs }) {
    const sums = new Map<string, number>()
    for await (const lines of linesOf(inputs[0]!)) {
      for (const line of lines) {
        const comma = line.indexOf(',')
        const key = line.slice(0, comma)
        sums.set(key, (sums.get(key) ?? 0) + Number(line.slice(comma + 1)))
      }
    }
    return [sums.values().reduce((digest, sum) => digest + (sum % 1_000), 0)]
  },

  async join({ inputs }) {
    const rights = new Map<string, number[]>()
    for await (const lines of linesOf(inputs[1]!)) {
      for (const line of lines) {
        const comma = line.indexOf(',')
        const key = line.slice(0, comma)
        const value = Number(line.slice(comma + 1))
        const known = rights.get(key)
        if (known === undefined) rights.set(key, [value])
        else known.push(value)
      }
    }
    let digest = 0
    for await (const lines of linesOf(inputs[0]!)) {
      for (const line of lines) {
        const comma = line.indexOf(',')
        const left = Number(line.slice(comma + 1))
        for (const right of rights.get(line.slice(0, comma)) ?? []) digest += (left * right) % 1_000
      }
    }
    return [digest]
  },

  sort({ inputs, output }) {
    const records = readFileSync(inputs[0]!)
    const order = recordOrder(records)
    const from = new Int32Array(records.buffer, records.byteOffset, records.length / 4)
    const to = new Int32Array(from.length)
    const words = RECORD_BYTES / 4
    for (let i = 0; i < order.length; i++) {
      for (let word = 0; word < words; word++) to[i * words + word] = from[order[i]! * words + word]!
    }
    mkdirSync(output)
    writeFileSync(join(output, 'part-0'), to)
    return []
  },

  squares({ size }) {
    let sum = 0
    for (let x = 0; x < size; x++) if ((x * x) % 2 === 1) sum += x * x
    return [sum]
  },

  async ranks({ inputs, size }) {
    const from = new Int32Array(size)
    const to = new Int32Array(size)
    let pages = 0
    let link = 0
    for await (const lines of linesOf(inputs[0]!)) {
      for (const line of lines) {
        const comma = line.indexOf(',')
        from[link] = Number(line.slice(0, comma))
        to[link] = Number(line.slice(comma + 1))
        pages = Math.max(pages, from[link]! + 1, to[link]! + 1)
        link++
      }
    }
    return [pageRanks(from, to, pages).reduce((digest, rank, page) => digest + page * rank, 0)]
  },

  async logistic({ inputs, size }) {
    const points: Point[] = []
    for await (const lines of linesOf(inputs[0]!)) {
      for (const line of lines) {
        const [label, ...x] = line.split(',').map(Number)
        points.push({ label: label!, x })
      }
    }
    let weights = new Float64Array(DIMENSIONS)
    for (let iteration = 0; iteration < ITERATIONS; iteration++) {
      const gradient = gradientAt(weights, points)
      weights = weights.map((weight, i) => weight - (RATE * gradient[i]!) / size)
    }
    return [...weights]
  },

  async 'k-means'({ inputs }) {
    const points: number[][] = []
    for await (const lines of linesOf(inputs[0]!)) {
      for (const line of lines) points.push(line.split(',').map(Number).slice(1))
    }
    let centres = CENTRES
    for (let iteration = 0; iteration < ITERATIONS; iteration++) {
      const clusters = emptyClusters(centres)
      for (const x of points) assign(clusters, centres, x)
      centres = meansOf(clusters, centres)
    }
    return centres.flat()
  },
}

async function wordCount({ inputs }: Order, tokeniser: (line: string) => string[]): Promise<number[]> {
  const counts = new Map<string, number>()
  for await (const lines of linesOf(inputs[0]!)) {
    for (const line of lines) {
      for (const word of tokeniser(line)) counts.set(word, (counts.get(word) ?? 0) + 1)
    }
  }
  let digest = 0
  for (const [word, count] of counts) digest += word.length * (count % 1_000) ** 2
  return [digest]
}

/** Sorts numbers of 64 bits, with six letters of a key above the record's index, and then compares the ties. */
function recordOrder(records: Buffer): Uint32Array {
  const count = records.length / RECORD_BYTES
  const halves = new Uint32Array(2 * count)
  for (let i = 0; i < count; i++) {
    let prefix = 0
    for (let at = 0; at < 6; at++) prefix = (prefix << 5) | (records[i * RECORD_BYTES + at]! & 31)
    halves[2 * i] = i
    halves[2 * i + 1] = prefix
  }
  new BigUint64Array(halves.buffer).sort()
  const order = new Uint32Array(count).map((_, i) => halves[2 * i]!)
  const key = (i: number): Buffer => records.subarray(i * RECORD_BYTES, i * RECORD_BYTES + KEY_CHARACTERS)
  for (let start = 0, end = 1; end <= count; end++) {
    if (end < count && halves[2 * end + 1] === halves[2 * start + 1]) continue
    if (end - start > 1) order.subarray(start, end).sort((a, b) => key(a).compare(key(b)))
    start = end
  }
  return order
}

/** A page that gains nothing has no rank, as it has no row after a join. */
function pageRanks(from: Int32Array, to: Int32Array, pages: number): Float64Array {
  const degrees = new Int32Array(pages)
  for (const page of from) degrees[page]!++
  const ranks = new Float64Array(pages).fill(1)
  const gained = new Float64Array(pages)
  for (let iteration = 0; iteration < ITERATIONS; iteration++) {
    for (let page = 0; page < pages; page++) ranks[page]! /= degrees[page]!
    gained.fill(0)
    for (let link = 0; link < from.length; link++) gained[to[link]!]! += ranks[from[link]!]!
    for (let page = 0; page < pages; page++)
      ranks[page] = gained[page] === 0 ? 0 : 0.15 + 0.85 * gained[page]!
  }
  return ranks
}

interface Point {
  label: number
  x: number[]
}

function gradientAt(weights: Float64Array, points: readonly Point[]): Float64Array {
  const gradient = new Float64Array(weights.length)
  for (const { label, x } of points) {
    let dot = 0
    for (let i = 0; i < x.length; i++) dot += weights[i]! * x[i]!
    const scale = (1 / (1 + Math.exp(-label * dot)) - 1) * label
    for (let i = 0; i < x.length; i++) gradient[i]! += scale * x[i]!
  }
  return gradient
}

console.log(JSON.stringify(process.versions.node))
for await (const line of createInterface(process.stdin)) {
  const order: Order = JSON.parse(line)
  console.log(JSON.stringify(await JOBS[order.job](order)))
}
