import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { constantsPage } from '../../scripts/limits.ts'
import { raftDefaults } from '../../src/gossip/config.ts'

/** What docs/internals/protocols.md and docs/constants.md list is what the source has: neither less nor more. */

const ROOT = fileURLToPath(new URL('../../', import.meta.url))
const PROTOCOLS = readFileSync(join(ROOT, 'docs/internals/protocols.md'), 'utf8')
const CONSTANTS = readFileSync(join(ROOT, 'docs/constants.md'), 'utf8')

/** First cells of the rows below a heading, without their backticks. */
function rowsBelow(heading: string): string[] {
  const [, after = ''] = PROTOCOLS.split(`${heading}\n`)
  const [section = ''] = after.split(/^#{2,3} /m)
  return [...section.matchAll(/^\| `([^`]+)` \|/gm)].map(([, name]) => name!)
}

function sources(folder: string): string {
  const names = readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })
  return names
    .filter(name => name.endsWith('.ts'))
    .map(name => readFileSync(join(ROOT, folder, name), 'utf8'))
    .join('\n')
}

test.each(['gossip', 'dht', 'rdd', 'node'])('every message of %s is listed, and no other', folder => {
  const declared = [
    ...sources('src').matchAll(new RegExp(String.raw`^ {2}name: '(${folder}\.[a-z.]+)',$`, 'gm')),
  ]
  expect(declared.length).toBeGreaterThan(2)
  expect(rowsBelow(`### ${folder}`).toSorted()).toEqual(declared.map(([, name]) => name!).toSorted())
})

test('every error code is listed, and no other', () => {
  const source = readFileSync(join(ROOT, 'src/base/errors.ts'), 'utf8')
  const [, details = ''] = source.split('export interface ErrorDetails {\n')
  const codes = [...details.split('\n}\n')[0]!.matchAll(/^ {2}([A-Z_]+):/gm)].map(([, code]) => code!)
  expect(codes.length).toBeGreaterThan(40)
  expect(rowsBelow('## Errors')).toEqual(codes)
})

test('timers and limits are those of the source (else: node scripts/limits.ts)', async () => {
  expect(CONSTANTS).toBe(await constantsPage())
  expect(CONSTANTS).toContain(`| \`heartbeatMs\` | ${raftDefaults.heartbeatMs} | Leader to voters.`)
})

test('every limit and every error code is used', () => {
  const used = new Map<string, Set<string>>()
  for (const folder of ['src', 'bin']) {
    for (const name of readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })) {
      if (!/\.c?[jt]s$/.test(name)) continue
      const code = readFileSync(join(ROOT, folder, name), 'utf8').replaceAll(/\/\*[^]*?\*\//g, '')
      for (const [word] of code.matchAll(/\w+/g)) used.set(word, (used.get(word) ?? new Set()).add(name))
    }
  }
  // Where it is declared is one place.
  const isIdle = (name: string): boolean => (used.get(name)?.size ?? 0) < 2
  const options = [...CONSTANTS.matchAll(/^\| `(\w+)` \|/gm)].map(([, name]) => name!)
  expect(options.length).toBeGreaterThan(100)
  expect([...options, ...rowsBelow('## Errors')].filter(isIdle)).toEqual([])
})

/** As GitHub names the place of a heading. */
function anchorsOf(markdown: string): string[] {
  return [...markdown.matchAll(/^#+ (.+)$/gm)].map(([, heading]) =>
    heading!
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-'),
  )
}

test('links between documents lead somewhere', () => {
  const documents = ['README.md', 'CHANGELOG.md', 'CONTRIBUTING.md']
  for (const name of readdirSync(join(ROOT, 'docs'), { recursive: true, encoding: 'utf8' })) {
    if (name.endsWith('.md')) documents.push(join('docs', name))
  }
  expect(documents.length).toBeGreaterThan(10)
  const broken: string[] = []
  for (const document of documents) {
    const text = readFileSync(join(ROOT, document), 'utf8')
    for (const [, path, anchor] of text.matchAll(/\]\((?!https?:)([^)#\s]*)(?:#([^)\s]+))?\)/g)) {
      const target = path === '' ? join(ROOT, document) : join(ROOT, dirname(document), path!)
      const leads =
        existsSync(target) &&
        (anchor === undefined || anchorsOf(readFileSync(target, 'utf8')).includes(anchor))
      if (!leads) broken.push(`${document}: ${path}${anchor === undefined ? '' : `#${anchor}`}`)
    }
  }
  expect(broken).toEqual([])
})

test('the README lists every page', () => {
  const readme = readFileSync(join(ROOT, 'README.md'), 'utf8')
  const pages = readdirSync(join(ROOT, 'docs')).filter(name => name.endsWith('.md'))
  expect(pages.filter(name => !readme.includes(`(docs/${name})`))).toEqual([])
})
