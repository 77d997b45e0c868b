import { chmodSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { createLocal, type LocalOptions } from '../../../src/index.ts'
import { PackageFolder } from '../../support/closure/package-folder.ts'

/** Which files are found that a function names by a relative path, or by its module's location. */

const project = new PackageFolder()
afterAll(() => project[Symbol.dispose]())
project.write('stop.txt', 'the')
project.write('paths.mjs', `export const DIR = import.meta.dirname`)

const HEADS = {
  cjs: `const { existsSync } = require('node:fs'), path = require('node:path')\n`,
  mjs: `import { existsSync } from 'node:fs'\nimport path from 'node:path'\n`,
}
let programs = 0

async function filesOf(
  format: keyof typeof HEADS,
  text: string,
  options: LocalOptions = {},
): Promise<{ sent: string[]; warnings: string[] }> {
  const exported = format === 'cjs' ? 'exports.f = f' : 'export { f }'
  const file = `program${programs++}.${format}`
  const { f } = await project.program<{ f: () => unknown }>(file, `${HEADS[format]}${text}\n${exported}`)
  const warnings: string[] = []
  await using mesh = createLocal({ ...options, onWarning: warning => warnings.push(warning) })
  const plan = await mesh.range(1).map(f).explain()
  return { sent: /shipped files: (.*)/.exec(plan)?.[1]?.split(', ') ?? [], warnings }
}

test.each<[keyof typeof HEADS, string]>([
  ['cjs', `const f = () => { const file = path.join(__dirname, 'stop.txt'); return existsSync(file) }`],
  ['cjs', 'const f = () => existsSync(`${path.dirname(__filename)}/stop.txt`)'],
  ['cjs', `const FILE = __dirname + '/stop.txt', f = () => existsSync(FILE)`],
  ['cjs', `const files = { stop: path.resolve(__dirname, 'stop.txt') }, f = () => existsSync(files.stop)`],
  [
    'cjs',
    `function make() { const file = path.join(__dirname, 'stop.txt'); return () => existsSync(file) }\nconst f = make()`,
  ],
  ['mjs', `const FILE = new URL('./stop.txt', import.meta.url), f = () => existsSync(FILE)`],
  ['mjs', `const { dirname } = import.meta, f = () => existsSync(path.join(dirname, 'stop.txt'))`],
  ['mjs', `import { DIR } from './paths.mjs'\nconst f = () => existsSync(path.join(DIR, 'stop.txt'))`],
  [
    'mjs',
    `import * as paths from './paths.mjs'\nconst f = () => existsSync(path.join(paths.DIR, 'stop.txt'))`,
  ],
])('a copied function brings a file beside its module: %s %s', async (format, text) => {
  expect(await filesOf(format, text)).toEqual({ sent: [expect.stringMatching(/stop\.txt$/)], warnings: [] })
})

test.each([
  '.env',
  'prod.key',
  'credentials.json',
  '.shoal/peers/state',
  'folder',
  'serviceAccountKey.json',
  'token.json',
  'key.json',
  'api_key.txt',
  '.kube/config',
  '.docker/config.json',
  'secrets/db.txt',
  'of-owner.txt',
])('%s is not sent unasked', async name => {
  chmodSync(
    project.write(name === 'folder' ? 'folder/file' : name, ''),
    name === 'of-owner.txt' ? 0o600 : 0o644,
  )
  const text = `const f = () => existsSync(path.join(__dirname, '${name}'))`
  const warnings = [expect.stringMatching(/does not travel with the function.*runtimeEnv\.files/)]
  expect(await filesOf('cjs', text)).toEqual({ sent: [], warnings })
  const runtimeEnv = { files: [join(project.directory, name)] }
  expect((await filesOf('cjs', text, { runtimeEnv })).warnings).toEqual([])
})

test('only files of the project are sent unasked, whatever the folders above it are called', async () => {
  project.write('.secrets/app/package.json', '{}')
  for (const name of ['app/keywords.txt', 'app/tokenizer.json', 'outside.txt'])
    project.write(`.secrets/${name}`, '')
  const names = `['../keywords.txt', '../tokenizer.json', '../../outside.txt']`
  const paths = names.replaceAll(/'.*?'/g, 'existsSync(path.join(__dirname, $&))')
  const { f } = await project.program<{ f: () => unknown }>(
    '.secrets/app/src/main.cjs',
    `${HEADS.cjs}exports.f = () => ${paths}`,
  )
  await using mesh = createLocal({ onWarning() {} })
  expect(await mesh.range(1).map(f).explain()).toMatch(
    /shipped files: \S*keywords\.txt, \S*tokenizer\.json$/m,
  )
})

test('a function does not bring a secret that a pattern of runtimeEnv.files leaves out', async () => {
  project.write('config/.env', '')
  const runtimeEnv = { files: [join(project.directory, 'config')] }
  const { sent } = await filesOf('cjs', `const f = () => existsSync(path.join(__dirname, 'config/.env'))`, {
    runtimeEnv,
  })
  expect(sent.filter(path => path.endsWith('.env'))).toEqual([])
})

test.each([
  `const f = () => [path.basename(__filename), { source: __filename }, __dirname.length]`,
  `const text = require('node:fs').readFileSync(path.join(__dirname, 'stop.txt'), 'utf8'), f = () => text`,
  `const SHARED = ${JSON.stringify(project.directory)}, f = () => existsSync(SHARED)`,
  `const DATA = '/mnt/data' || __dirname, f = () => existsSync(DATA)`,
])('no file beside the module is used: %s', async text => {
  expect(await filesOf('cjs', text)).toEqual({ sent: [], warnings: [] })
})

test.each<[keyof typeof HEADS, string]>([
  ['cjs', `const f = () => existsSync('docs/limits.md')`],
  ['cjs', `const fs = require('fs'), files = { a: 'docs/limits.md' }, f = () => fs.statSync(files.a).size`],
  ['cjs', `const fs = require('fs'), f = () => { void fs.promises.readFile('docs' + '/limits.md') }`],
  [
    'mjs',
    `const DIR = 'docs', f = () => { const file = path.join(DIR, 'limits.md'); return existsSync(file) }`,
  ],
  ['mjs', "import * as fs from 'node:fs'\nconst DIR = 'docs', f = () => fs.existsSync(`${DIR}/limits.md`)"],
])('a copied function brings a file with a relative path: %s %s', async (format, text) => {
  expect(await filesOf(format, text)).toEqual({
    sent: [expect.stringMatching(/docs.limits\.md$/)],
    warnings: [],
  })
})

test.each([
  `const f = () => existsSync('no-such-file')`,
  `const f = () => existsSync('.')`,
  `const FILE = path.resolve('package.json'), f = () => existsSync(FILE)`,
  `const file = 'package.json', f = () => ['none'].map(file => existsSync(file)).concat(file)`,
  `const store = { open: name => name }, f = () => store.open('package.json')`,
])("no file of the program's folder is read by a relative path: %s", async text => {
  expect(await filesOf('cjs', text)).toEqual({ sent: [], warnings: [] })
})
