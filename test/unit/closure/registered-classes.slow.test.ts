import { afterAll, expect, test } from 'vitest'
import { createLocal } from '../../../src/index.ts'
import { PackageFolder } from '../../support/closure/package-folder.ts'
import { installRegistryPackages } from '../../support/closure/registry-packages.ts'

/** Which classes come from their modules. test/e2e/closure/registered-classes.slow.test.ts runs them on real workers. */

const folder = new PackageFolder()
installRegistryPackages(folder)
afterAll(() => folder[Symbol.dispose]())

let programs = 0

/** Runs the `task` of a module, which may use the exports of `rules`. */
async function run(text: string) {
  const file = `program-${++programs}.mjs`
  const head = `import { broken, double, Min, nameOf, register, Service } from 'rules'\n`
  const { task } = await folder.program<{ task: () => unknown }>(file, head + text)
  const warnings: string[] = []
  await using mesh = createLocal({ onWarning: warning => warnings.push(warning) })
  const rdd = mesh.range(1).map(task)
  const [result] = await rdd.collect()
  return { result, warnings, runsModule: (await rdd.explain()).includes(file) }
}

const NAME = 'export const task = () => nameOf(Foo)'

test.each([
  ['a call', `class Foo {}\nregister('foo', Foo)`],
  ['a static block', `class Foo { static { register('foo', this) } }`],
  ['a list', `class Foo {}\n;[Foo].forEach(type => register('foo', type))`],
  ['a function of the program', `class Foo {}\nconst add = type => register('foo', type)\nadd(Foo)`],
  [
    'a method of the program',
    `class Foo {}\nconst all = { add(type) { register('foo', type) } }\nall.add(Foo)`,
  ],
  [
    'the call that defines it',
    `const add = type => (register('foo', type), type)\nconst Foo = add(class {})`,
  ],
  [
    'a call whose result replaces it',
    `const add = type => (register('foo', type), type)\nlet Foo = class {}\nFoo = add(Foo)`,
  ],
  [
    'the function that makes it',
    `function make() { class Made {}; register('foo', Made); return Made }\nconst Foo = make()`,
  ],
  [
    'a combination of decorators',
    `class Foo {}\nconst all = (...parts) => type => parts.forEach(part => part(type))\nall(Service('foo'))(Foo)`,
  ],
  ['a call with a constructor function', `function Foo() {}\nregister('foo', Foo)`],
])('a class that is registered by %s keeps its identity', async (_, text) => {
  expect(await run(`${text}\n${NAME}`)).toMatchObject({ result: 'foo', warnings: [], runsModule: true })
})

test.each([
  ['passed to a built-in', `Object.freeze(Foo)\nexport const task = () => double(new Foo().n)`],
  [
    'passed to a function that only reads it',
    `const show = type => type.name\nshow(Foo)\nexport const task = () => double(new Foo().n)`,
  ],
  [
    'given to a decorator whose option comes from a package',
    `const limit = n => type => void n\nlimit(double(1))(Foo)\nexport const task = () => double(new Foo().n)`,
  ],
  [
    'a key of a Map',
    `const all = new Map()\nall.set(Foo, 1)\nexport const task = () => double(all.get(Foo))`,
  ],
  [
    'registered by the task',
    `export const task = () => { register('foo', Foo); return nameOf(Foo).length - 1 }`,
  ],
  [
    'registered with a package that the job does not use',
    `register('foo', Foo)\nexport const task = () => 2 * new Foo().n`,
  ],
])('a class that is only %s is copied without a warning', async (_, text) => {
  expect(await run(`class Foo { n = 1 }\n${text}`)).toEqual({ result: 2, warnings: [], runsModule: false })
})

test('a registered class that no top-level constant holds is copied with a warning', async () => {
  const { result, warnings } = await run(
    `function make() { class Foo { n = 1 }; register('foo', Foo); return () => double(new Foo().n) }\nexport const task = make()`,
  )
  expect(result).toBe(2)
  expect(warnings).toEqual([expect.stringMatching(/copy of Foo .*no top-level constant holds it/)])
})

test('a class that shares a variable with the task is copied, until that is a property as the warning says', async () => {
  const program = (declaration: string, count: string): string =>
    `${declaration}\nclass Foo { hit() { ${count}++ } }\nregister('foo', Foo)
    const makeTask = () => () => { const before = ${count}; new Foo().hit(); return [${count} - before, nameOf(Foo)] }
    export const task = makeTask()`
  const shared = await run(program('let count = 0', 'count'))
  expect(shared.result).toEqual([1, expect.any(String)])
  expect(shared.warnings).toContainEqual(expect.stringMatching(/copy of Foo .*variable count.*as a property/))
  expect((await run(program('const state = { count: 0 }', 'state.count'))).result).toEqual([1, 'foo'])
})

test('a class whose base class a package has made comes from its module', async () => {
  const text = `import { Partial } from 'rules'
    class Create {}
    for (const key of ['a', 'b']) Min(1)(Create.prototype, key)
    class Update extends Partial(Create) {}
    export const task = () => broken(new Update())`
  expect(await run(text)).toEqual({ result: ['b'], warnings: [], runsModule: true })
})
