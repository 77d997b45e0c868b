import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { OwnProject } from '../../support/closure/own-project.ts'
import { installRegistryPackages } from '../../support/closure/registry-packages.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'

const cluster = useCluster(1)

/** Runs each function in a task and in the program, and reports the results that differ, the errors and the warnings. */
const COMPARE = `import { connect, createLocal } from 'shoal'
  export async function compare(cases, prepare = mesh => {}) {
    for (const open of [connect, createLocal]) {
      const report = { wrong: {}, warnings: {} }
      let current
      const mesh = await open({ onWarning: text => (report.warnings[current] ??= []).push(text) })
      prepare(mesh)
      for (const [name, fn] of Object.entries(cases)) {
        current = name
        try {
          const [got] = await mesh.range(1).map(fn).collect()
          if (JSON.stringify(got) !== JSON.stringify(fn())) report.wrong[name] = got
        } catch (error) {
          report.errors = { ...report.errors, [name]: error.code + ' ' + error.message }
        }
      }
      await mesh.close()
      console.log('REPORT', JSON.stringify(report))
    }
  }`

const DECORATED = {
  'compare.ts': COMPARE,
  'polyfill.ts': `Symbol.metadata ??= Symbol('Symbol.metadata')`,
  'order.ts': `import { Min, Nested, Service } from 'rules'
    const tables = new WeakMap()
    const Table = name => type => void tables.set(type, name)
    export const tableOf = type => tables.get(type)
    export const twice = (target, key, descriptor) => {
      const method = descriptor?.value ?? target
      const value = function () { return 2 * method.call(this) }
      return descriptor ? { value } : value
    }
    let vat = 0
    export const setVat = value => { vat = value }
    export class Address { @Min(1) zip: number = 0 }
    class Base { @Min(1) id: number = 0 }
    @Service('orders') export class Order extends Base {
      static rate = 1
      @Nested(() => Address) address: Address = new Address()
      @twice gross() { return Order.rate + vat }
      label() { return 'old' }
    }
    @Table('users') export class User {}`,
  'main.ts': `import './polyfill.js'
    import 'framework'
    import { broken, double, Min, nameOf, Nested } from 'rules'
    import { everywhere } from 'shoal'
    import { compare } from './compare.js'
    import { Address, Order, setVat, tableOf, twice, User } from './order.js'
    class Here { @Min(1) n: number = 1 }
    class Wrapped { @twice n() { return 1 } }
    class Flat extends Address {}
    function local() {
      class Local { @Min(1) n: number = 0 }
      return () => broken(new Local())
    }
    const { Outer } = everywhere(() => {
      class Inner { @Min(1) n: number = 0 }
      class Outer { @Nested(() => Inner) inner: Inner = new Inner(); @Min(1) n: number = 0 }
      return { Outer }
    })
    setVat(10)
    Order.rate = 2
    Order.prototype.label = () => 'new'
    const order = new Order()
    compare({
      rules: () => [broken(new Order()), broken(new Order().address), nameOf(Order)],
      instance: () => [broken(order), order.address instanceof Address],
      state: () => [nameOf(Order), order.gross(), order.label()],
      subclass: () => broken(new Flat()),
      ownRegistry: () => tableOf(User),
      metadata: () => Reflect.getMetadata('design:type', Address.prototype, 'zip')?.name ?? 'none',
      wrapped: () => double(new Wrapped().n()),
      entry: () => broken(new Here()),
      local: local(),
      everywhere: () => [broken(new Outer()), broken(new Outer().inner)],
    })`,
}

const refused = (pattern: string): unknown =>
  expect.stringMatching(new RegExp(`^CLOSURE_REFUSED .*${pattern}`))

/** Of a mesh and of `createLocal()`. */
const DECORATED_REPORTS = Array.from({ length: 2 }, () => ({
  wrong: {},
  warnings: {},
  errors: {
    entry: refused('"Here".*never run an entry file.*to a module.*everywhere'),
    local: refused('"Local".*never run an entry file'),
  },
}))

function projectOf(files: Record<string, string>): OwnProject {
  const project = new OwnProject()
  installRegistryPackages(project)
  for (const [file, text] of Object.entries(files)) project.write(file, text)
  return project
}

test.each([
  ['legacy', 'commonjs', 'es2022'],
  ['legacy', 'esnext', 'es2022'],
  ['legacy', 'tsx', 'es2022'],
  ['standard', 'commonjs', 'es2022'],
  ['standard', 'esnext', 'es2020'],
  ['standard', 'tsx', 'es2022'],
])(
  'classes keep what %s decorators have registered, compiled with %s for %s',
  async (kind, module, target) => {
    using project = projectOf(DECORATED)
    const isLegacy = kind === 'legacy'
    const compilerOptions = {
      target,
      module: module === 'tsx' ? 'esnext' : module,
      experimentalDecorators: isLegacy,
      emitDecoratorMetadata: isLegacy,
      noCheck: true,
      outDir: 'out',
      rootDir: '.',
    }
    project.write('tsconfig.json', JSON.stringify({ compilerOptions, include: ['*.ts'] }))
    project.write('out/package.json', JSON.stringify({ type: module === 'esnext' ? 'module' : 'commonjs' }))
    const tsc = fileURLToPath(new URL('../../../node_modules/.bin/tsc', import.meta.url))
    if (module !== 'tsx') execFileSync(tsc, { cwd: project.directory })
    const reports = await (module === 'tsx'
      ? project.run('tsx', ['main.ts'], cluster())
      : project.run('node', ['out/main.js'], cluster()))
    expect(reports).toEqual(DECORATED_REPORTS)
  },
)

test('classes keep what decorators have registered under vitest, whose compiler imports its helpers', async () => {
  const main = `import { test } from 'vitest'\n${DECORATED['main.ts'].replace('compare({', 'await compare({')}\ntest('ran', () => {})`
  using project = projectOf({ ...DECORATED, 'main.test.ts': main })
  project.write(
    'tsconfig.json',
    JSON.stringify({ compilerOptions: { target: 'es2022', experimentalDecorators: true } }),
  )
  expect(await project.run('vitest', ['main.test.ts'], cluster())).toEqual(DECORATED_REPORTS)
})

test('classes that plain calls register come from their modules, or else the job is refused', async () => {
  using project = projectOf({
    'compare.js': COMPARE,
    'types.js': `import { Min, register } from 'rules'
      export const Status = { OPEN: {} }
      export const fee = () => fee.amount
      class Root { static level = 0; static raise() { Root.level++ } }
      export class Money extends Root {
        static ZERO = { cents: 0 }
        static round = n => n
        static roundWith(round) { this.round = round }
        cents = 0
        status = Status.OPEN
        total() { return [this.status === Status.OPEN, fee(), Money.level, Money.round(1.5)] }
      }
      export const rule = Min(1)(Money.prototype, 'cents')
      export class Far {}
      export class Late {}
      export class Unregistered {}
      export class Row { n = 0 }
      Min(1)(Row.prototype, 'n')`,
    'wiring.js': `import { register } from 'rules'
      import { Far } from './types.js'
      for (const type of [Far]) register('far', type)`,
    'fails.js': `import { register } from 'rules'
      import { Money } from './types.js'
      if (!process.argv[1].endsWith('main.js')) throw new Error('no configuration')
      export class Fails { static n = 1; static has(value) { return value instanceof Money } }
      export const registration = register('fails', Fails)`,
    'connects.js': `import { connect } from 'node:net'
      import { register } from 'rules'
      connect('absent.socket').on('error', () => {})
      export class Connects {}
      export const registration = register('connects', Connects)`,
    'writes.js': `import { writeFileSync } from 'node:fs'
      import { register } from 'rules'
      writeFileSync('started', '')
      export class Writes { n = 1 }
      export const registration = register('writes', Writes)`,
    'global.js': `import { register } from 'rules'
      export class Reads { n = LIMIT }
      export const registration = register('reads', Reads)`,
    'main.js': `import 'mirror'
      import { broken, double, nameOf, register } from 'rules'
      import { everywhere } from 'shoal'
      import { compare } from './compare.js'
      import { Connects } from './connects.js'
      import { Fails } from './fails.js'
      import { Reads } from './global.js'
      import { Far, fee, Late, Money, Row, Unregistered } from './types.js'
      import './wiring.js'
      import { Writes } from './writes.js'
      globalThis.LIMIT = 5
      Fails.n = 2
      fee.amount = 3
      Money.raise()
      Money.roundWith(n => Math.floor(n))
      const money = new Money(), zero = Money.ZERO
      everywhere(() => register('late', Late))
      const Made = everywhere(() => {
        class Made {}
        register('made', Made)
        return Made
      })
      class Builtin {}
      Object.freeze(Builtin)
      await compare({
        state: () => [broken(money), money.total(), zero === Money.ZERO],
        elsewhere: () => [nameOf(Far), nameOf(Late), nameOf(Made), nameOf(Unregistered), nameOf(Builtin)],
        declared: () => broken(new Row()),
        polyfill: () => typeof Reflect.getMetadata,
        fails: () => [Fails.n, Fails.has(money), broken(money)],
        connects: () => nameOf(Connects),
        writes: () => double(new Writes().n),
        global: () => [double(new Reads().n), broken(money)],
      }, mesh => mesh.registerClass(Row, Builtin))`,
  })
  const [mesh, local] = await project.run('node', ['main.js'], cluster())
  const errors = {
    writes: refused('"Writes".*writes.js:3 changes a file.*a module that does nothing else'),
    global: refused('"Reads".*changes LIMIT.*top-level constant'),
  }
  expect(local).toEqual({ wrong: {}, warnings: {}, errors })
  expect(mesh).toEqual({
    wrong: {},
    warnings: {},
    errors: {
      ...errors,
      connects: refused('Connects .*connects.js:3 sends a request'),
      fails: refused('Fails .*failed on a worker.*no configuration.*does nothing else'),
    },
  })
})

test('the class of a row, a broadcast or a udf is registered on workers, or the job is refused before it changes a file', async () => {
  const user = `class User { n = 0; toJSON() { return broken(this) } }\nMin(1)(User.prototype, 'n')`
  using project = projectOf({
    'user.js': `import { broken, Min } from 'rules'\nexport ${user}`,
    'main.js': `import { broken, Min } from 'rules'
      import { connect, createLocal, everywhere, udf } from 'shoal'
      import { User as Imported } from './user.js'
      ${user}
      const Made = everywhere(() => { ${user}; return User })
      const path = '/classes-' + crypto.randomUUID()
      const uses = {
        async save(mesh, type) {
          mesh.registerClass(type)
          await mesh.parallelize([new type()], 1).saveAsJsonLines(path, { overwrite: true })
          return await mesh.textFile(path).collect()
        },
        broadcast(mesh, type) {
          mesh.registerClass(type)
          const shared = mesh.broadcast(new type())
          return mesh.range(1).map(() => broken(shared.value)).first()
        },
        async udf(mesh, type) {
          const functions = { fails: udf('VARCHAR', n => broken(new type()).join()) }
          return (await mesh.sql('SELECT fails(1) AS keys', { functions }).collect())[0].keys
        },
      }
      for (const open of [connect, createLocal]) for (const type of [Imported, Made, User]) {
        const report = {}
        for (const [name, use] of Object.entries(uses)) {
          const mesh = await open({ onWarning() {} })
          report[name] = await use(mesh, type).catch(({ code }) => code)
          await mesh.close()
        }
        console.log('REPORT', JSON.stringify(report))
      }
      await using mesh = await connect()
      console.log('REPORT', JSON.stringify(await mesh.textFile(path).collect()))`,
  })
  const right = { save: ['["n"]'], broadcast: ['n'], udf: 'n' }
  const ofEntry = { save: 'CLOSURE_REFUSED', broadcast: 'CLOSURE_REFUSED', udf: 'CLOSURE_REFUSED' }
  expect(await project.run('node', ['main.js'], cluster())).toEqual([
    right,
    right,
    ofEntry,
    right,
    right,
    ofEntry,
    right.save,
  ])
})

test('a class that a cell defines or registers is refused, until a later cell does that in everywhere()', async () => {
  using project = projectOf({ 'imported.js': 'export class Imported { n = 0 }' })
  const job = (name: string): string =>
    `console.log('REP' + 'ORT', JSON.stringify(await mesh.range(1).map(() => broken(new ${name}())).first().catch(({ code }) => code)))`
  const rule = (name: string): string => `Min(1)(${name}.prototype, 'n')`
  const lines = [
    `import { broken, Min } from 'rules'; import { everywhere } from 'shoal'; import { Imported } from './imported.js'`,
    'class Here { n = 0 }',
    rule('Here'),
    job('Here'),
    `const Made = everywhere(() => { class Here { n = 0 }; ${rule('Here')}; return Here })`,
    job('Made'),
    rule('Imported'),
    job('Imported'),
    `everywhere(() => ${rule('Imported')})`,
    job('Imported'),
  ]
  const reports = await project.run('shoal', ['repl'], cluster(), `${lines.join('\n')}\n`)
  expect(reports).toEqual(['CLOSURE_REFUSED', ['n'], 'CLOSURE_REFUSED', ['n']])
})

test("a job fails if the module of its class imports a package that does not fit the peer's platform", async () => {
  using project = projectOf({
    'compare.js': COMPARE,
    'user.js': `import { hash } from 'native'
      import { register } from 'rules'
      export const passwordOf = text => hash(text)
      export class User { n = 1 }
      export const registration = register('user', User)`,
    'main.js': `import { double } from 'rules'
      import { compare } from './compare.js'
      import { User } from './user.js'
      await compare({ user: () => double(new User().n) })`,
  })
  project.install('native', { os: ['aix'] }, { 'index.js': `exports.hash = text => text` })
  const [mesh] = await project.run('node', ['main.js'], cluster())
  expect(mesh).toEqual({
    wrong: {},
    warnings: {},
    errors: { user: expect.stringMatching(/^PACKAGE_MISSING .*native/) },
  })
})

function compile(project: OwnProject, options: string, experimentalDecorators = true): void {
  project.write('tsconfig.json', JSON.stringify({ compilerOptions: { experimentalDecorators } }))
  const common = '--platform=node --target=es2022 --log-level=error'
  execFileSync(
    join(import.meta.dirname, '../../../node_modules/.bin', 'esbuild'),
    `${options} ${common}`.split(' '),
    { cwd: project.directory },
  )
}

test.each([
  ['legacy', '--format=esm --outfile=out.mjs'],
  ['legacy', '--keep-names --format=cjs --outfile=out.cjs'],
  ['standard', '--format=cjs --outfile=out.cjs'],
])(
  'a minified bundle refuses %s decorators outside everywhere(), and repeats settings, with %s',
  async (kind, options) => {
    using project = projectOf({
      'compare.ts': COMPARE,
      'main.ts': `import Decimal from 'decimal.js'
      import { broken, Min } from 'rules'
      import { compare } from './compare.ts'
      import { everywhere } from 'shoal'
      class Here { @Min(1) n: number = 1 }
      const Made = everywhere(() => { class Made { @Min(1) n: number = 0 }; return Made })
      Decimal.set({ precision: 3 })
      compare({ decorated: () => broken(new Here()), made: () => broken(new Made()), setting: () => new Decimal(1).div(3).toString() })`,
    })
    compile(project, `main.ts --bundle --minify --packages=external ${options}`, kind === 'legacy')
    const [report] = await project.run('node', [options.slice(-'out.cjs'.length)], cluster())
    expect(report).toEqual({
      wrong: {},
      warnings: {},
      errors: { decorated: refused('never run an entry file, a test file, a bundle') },
    })
  },
)

test('a bare import of a module of decorated classes is a setting, and a named one is not', async () => {
  const service = (name: string): string =>
    `import { Service } from 'rules'\n@Service('${name}') export class ${name} {}`
  using project = projectOf({
    'compare.ts': COMPARE,
    'bare.ts': service('Bare'),
    'named.ts': `${service('Named')}\nif (!process.argv[1].endsWith('main.js')) throw new Error('ran')`,
    'main.ts': `import { names } from 'rules'
      import { compare } from './compare.js'
      import './bare.js'
      import { Named } from './named.js'
      new Named()
      compare({ names: () => names().includes('Bare') })`,
  })
  compile(project, 'main.ts compare.ts bare.ts named.ts --outdir=out')
  const [report] = await project.run('node', ['out/main.js'], cluster())
  expect(report).toEqual({ wrong: {}, warnings: {} })
})

test('a module of a bare import fails the job if it stops on a worker before its decorators', async () => {
  using project = projectOf({
    'compare.ts': COMPARE,
    'bare.ts': `import { Service } from 'rules'
      if (!process.argv[1].endsWith('main.js')) throw new Error('only in the program')
      @Service('Bare') export class Bare {}`,
    'main.ts': `import { names } from 'rules'
      import { compare } from './compare.js'
      import './bare.js'
      compare({ names: () => names().includes('Bare') })`,
  })
  compile(project, 'main.ts compare.ts bare.ts --outdir=out')
  const [report] = await project.run('node', ['out/main.js'], cluster())
  expect(report).toEqual({ wrong: {}, warnings: {}, errors: { names: refused('only in the program') } })
})

test("modules: 'import' runs the modules that change a constant which workers make", async () => {
  using project = projectOf({
    'compare.js': COMPARE.replace('open({', `open({ runtimeEnv: { modules: 'import' },`),
    'box.js': `export const box = new (class { #all = []; bind(x) { this.#all.push(x) } get() { return this.#all } })()`,
    'method.js': `import { box } from './box.js'\nbox.bind('method')`,
    'argument.js': `import { box } from './box.js'\nconst fill = it => it.bind('argument')\nfill(box)`,
    'reader.js': `import { box } from './box.js'\nbox.get()\nif (!process.argv[1].endsWith('main.js')) throw new Error('ran')`,
    'main.js': `import { compare } from './compare.js'
      import { box } from './box.js'
      import './method.js'
      import './argument.js'
      import './reader.js'
      compare({ bound: () => box.get() })`,
  })
  expect(await project.run('node', ['main.js'], cluster())).toEqual(
    Array.from({ length: 2 }, () => ({ wrong: {}, warnings: {} })),
  )
})

test.each([
  ['nothing', '', false],
  ['a call', 'configure()', true],
  ['a namespace', `Object.values(all).at(0)()`, true],
  ['a promise', `await import('./index.js').then(each => each.configure())`, true],
  ['a computed import', `(await import('./index' + '.js')).configure()`, true],
])('a function that changes a constant warns only if it is reached: by %s', async (_, use, isWarned) => {
  using project = projectOf({
    'compare.js': COMPARE,
    'marks.js': `export const marks = new WeakSet()\nexport function configure() { marks.add(Math) }`,
    'index.js': `export * from './marks.js'`,
    'main.js': `import { compare } from './compare.js'
      import * as all from './index.js'
      import { configure, marks } from './index.js';
      ${use}
      compare({ marked: () => marks.has(JSON) })`,
  })
  const [report] = await project.run('node', ['main.js'], cluster())
  const marked = [expect.stringContaining('workers make their own marks')]
  expect(report).toEqual({ wrong: {}, warnings: isWarned ? { marked } : {} })
})
