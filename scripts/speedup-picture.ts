/** Draws the chart of the table of speedups in docs/benchmarks.md. */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { lexer } from 'marked'

const FIGURES = new URL('../docs/benchmarks.md', import.meta.url)
const PICTURE = fileURLToPath(new URL('../docs/speedup.svg', import.meta.url))
const MACHINES = 8
const WIDTH = 720
const LABEL_WIDTH = 250
const PIXELS_PER_UNIT = 56
const TITLE_HEIGHT = 40
const ROW_HEIGHT = 22
const AXIS_HEIGHT = 28

interface Bar {
  job: string
  speedup: number
}

/** The rows of the first table with a column "speedup", except those that single out a query of the row above. */
function readBars(): Bar[] {
  for (const token of lexer(readFileSync(FIGURES, 'utf8'))) {
    if (token.type !== 'table') continue
    const column = token.header.findIndex(({ text }: { text: string }) => text === 'speedup')
    if (column < 0) continue
    const rows: { text: string }[][] = token.rows
    return rows
      .map(cells => ({
        job: cells[0]?.text.split(', which ')[0] ?? '',
        speedup: Number(cells[column]?.text),
      }))
      .filter(({ job }) => !job.startsWith('its '))
  }
  throw new Error('docs/benchmarks.md has no table with a column "speedup"')
}

function xOf(speedup: number): number {
  return Math.round(LABEL_WIDTH + speedup * PIXELS_PER_UNIT)
}

function barOf({ job, speedup }: Bar, row: number): string {
  assert(speedup > 0 && !/[<&]/.test(job), `the row "${job}" cannot be drawn`)
  const y = TITLE_HEIGHT + row * ROW_HEIGHT
  const color = job.startsWith('control') ? '#afb8c1' : '#2f6feb'
  return `<text x="${LABEL_WIDTH - 8}" y="${y + 13}" text-anchor="end">${job}</text>
<rect x="${LABEL_WIDTH}" y="${y}" width="${xOf(speedup) - LABEL_WIDTH}" height="16" fill="${color}"/>
<text x="${xOf(speedup) + 6}" y="${y + 13}">${speedup.toFixed(1)}</text>`
}

function gridLineOf(speedup: number, bottom: number): string {
  const x = xOf(speedup)
  return `<path d="M${x} ${TITLE_HEIGHT - 4}V${bottom}" stroke="#d8dee4"/>
<text x="${x}" y="${bottom + 16}" text-anchor="middle">${speedup}×</text>`
}

const bars = readBars().toSorted((a, b) => b.speedup - a.speedup)
const bottom = TITLE_HEIGHT + bars.length * ROW_HEIGHT
writeFileSync(
  PICTURE,
  `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${bottom + AXIS_HEIGHT}" font-family="sans-serif" font-size="13" fill="#1f2328">
<rect width="100%" height="100%" fill="#fff"/>
<text x="${WIDTH / 2}" y="22" text-anchor="middle" font-weight="bold">Speedup of eight simulated machines over one</text>
${[1, 2, 4, MACHINES].map(speedup => gridLineOf(speedup, bottom)).join('\n')}
${bars.map(barOf).join('\n')}
</svg>
`,
)
console.log(`wrote ${PICTURE}`)
