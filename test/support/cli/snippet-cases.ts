/** What the REPL and the cells of a notebook must both make of some lines. `later(value)` is a promise of the value. */
export const SNIPPET_CASES: [claim: string, lines: string[], value: unknown][] = [
  ['const may be declared again', ['const a: number = 1', 'const a = 2', 'a'], 2],
  [
    'let without a value forgets the old one',
    ['let a = 1', 'let a: string | undefined', 'typeof a'],
    'undefined',
  ],
  [
    'a class may be declared again',
    ['class A { x = 1 }', 'class A { y = 2 }', 'Object.keys(new A())[0]'],
    'y',
  ],
  [
    'functions see what was declared before',
    ['const k = 3', 'function f(n: number) { return n * k }', 'f(2)'],
    6,
  ],
  ['await anywhere', ['(await later(20)) + (await later(22))'], 42],
  ['an await in parentheses', ['(await later(5))'], 5],
  ['a last expression in parentheses behind an await', ['const x = await later(1); ({ x }).x ;'], 1],
  ['an object in parentheses behind an await', ['const x = await later(1)\n;({ x }) // both', 'x'], 1],
  ['what is declared beside an await stays', ['const a = await later(1), b = 2', 'a + b'], 3],
  ['patterns beside an await', ['const { a, b: [c, ...d], e = 5 } = await later({ a: 1, b: [2, 3, 4] })', '[a, c, ...d, e].join()'], '1,2,3,4,5'], // prettier-ignore
  ['functions and classes beside an await', ['await later(1); function f() { return 1 } class B { x = 2 }', 'f() + new B().x'], 3], // prettier-ignore
  ['for await', ['let sum = 0', 'for await (const n of [later(1), 2]) sum += n', 'sum'], 3],
  ['an await within a function is its own', ['const f = async () => await later(7)', 'await f()'], 7],
  ['imports', ['import path, { basename as base } from "node:path"', 'base("/a/b") + path.sep'], 'b/'],
  ['a whole module', ['import * as path from "node:path"', 'path.basename("/a/b")'], 'b'],
  ['types alone are nothing', ['interface A { x: number }', 'type B = A | string', '1 as unknown as B'], 1],
  ['an object in braces', ['{ a: 1, b: 2 }.b'], 2],
  ['a block in braces', ['{ const a = 1; a + 1 }'], 2],
  ['a function above its declaration, beside an await', ['function f() { return g() }\nconst a = await later(f())\nfunction g() { return 4 }', 'a + g()'], 8], // prettier-ignore
  ['callers see a function that is declared again', ['await 1\nfunction f() { return g() }\nfunction g() { return 1 }', 'function g() { return 2 }', 'f()'], 2], // prettier-ignore
  ['a bracket behind a class', ['class A {}\n[1, 2].length'], 2],
  ['awaits within awaits and loops', ['let n = 0; for await (const a of [1, 2]) n += await later(await a)', 'n'], 3], // prettier-ignore
  ['imports with attributes', ['import manifest from "./package.json" with { type: "json" }', 'manifest.name'], 'shoal'], // prettier-ignore
  ['generic arrows', ['const id = <T>(x: T): T => x', 'id<string>("x")'], 'x'],
  ['a recursive function calls what its name is now', ['function down(n) { return n === 0 ? 0 : down(n - 1) }', 'const inner = down; down = n => 1 + inner(n)', 'down(2) + inner.name'], '3down'], // prettier-ignore
  ['var without a value keeps the old one', ['var v = 1', 'var v', 'v'], 1],
  ['a function sees what is used beside it', ['using open = { [Symbol.dispose]() {}, n: 2 }\nconst URLPattern = twice()\nfunction twice() { return open.n * 2 }', 'URLPattern'], 4], // prettier-ignore
  ['exported declarations', ['export const a: number = 1, { b } = { b: 2 }\nexport async function f() { return 3 }\nexport abstract class C { c = 4 }', 'a + b + await f() + new C().c'], 10], // prettier-ignore
  ['a default export with a name', ['export default function main() { return 1 }', 'export default class D { d = 2 }', 'main() + new D().d'], 3], // prettier-ignore
  ['a default export without a name is a value', ['export default async function () {}\n[1]', 'export default class {}', 'export default { a: 1 };', 'export default (1, await later(2))'], 2], // prettier-ignore
  ['lists of exports', ['const a = 5', 'export { a, a as b, a as default }', 'export {}', 'a'], 5],
  ['re-exports declare nothing', ['const sep = 1', 'export { sep, join as j } from "node:path"; export * from "node:os"; export * as os from "node:os"', 'sep'], 1], // prettier-ignore
  ['exported types', ['export type T = 1\nexport interface I {}\nexport type { T as U }\nexport type * from "./none.ts"\nexport declare const d: T\nexport default interface J {}\n7'], 7], // prettier-ignore
  ['imported types', ['import type { A } from "./none.ts"\nimport { type B, Unknown, EOL } from "node:os"\nconst eol: Unknown = EOL', 'eol'], '\n'], // prettier-ignore
  ['a default beside a namespace', ['import one, * as all from "node:path"', 'all.default === one'], true],
]
