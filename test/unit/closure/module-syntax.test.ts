import { expect, test } from 'vitest'
import { ModuleSyntax } from '../../../src/closure/syntax/module-syntax.ts'

test.each([
  ['./a%20b.txt', ['./a b.txt']],
  ['./100%.txt', ['./100%.txt']],
  ['./100%de.txt', []],
])('a module with the URL %s names the files %j', (url, files) => {
  expect(new ModuleSyntax(`export const f = () => new URL('${url}', import.meta.url)`).files).toEqual(files)
})

test.each([
  `var w = m => (m && m.__esModule ? m : { default: m }), a = w(require('pkg'))`,
  `var w = this && this.__importDefault || function (m) {}, a = w(require('pkg'))`,
  `var a = function (m) { return m.__esModule ? m : { default: m } }(require('pkg'))`,
  `var m, a = (m = require('pkg')) && m.__esModule ? m : { default: m }`,
  `var m, o, a = (m = require('pkg'), o = {}, m.__esModule ? m : (o.default = m, o))`,
])('a minified wrapper does not hide the import in %s', text => {
  expect(new ModuleSyntax(text).imports.get('a')).toEqual({ specifier: 'pkg', path: [] })
})

test('a local function that has the name of a minified helper applies no decorators', () => {
  const helper = 'var d = this && this.__decorate || function () {}\n'
  expect(new ModuleSyntax(`${helper}function f() { d([]) }`).hasDecorators).toBe(true)
  expect(new ModuleSyntax(`${helper}function f(d) { d([]) }`).hasDecorators).toBe(false)
})

test.each([
  ['function f() { return pkg.set(1), 2 }', 'statement'],
  ['if (pkg.set(1), 2) {}', 'statement'],
  ['for (pkg.set(1); ; ) {}', 'statement'],
  ['[].map(n => (pkg.check(n), n))', 'result'],
  ['const a = (1, pkg.set(1))', undefined],
])('the effect of the call in %s is %s', (text, effect) => {
  expect(new ModuleSyntax(text).mentions).toMatchObject([{ name: 'pkg', effect }])
})

test('a function that wraps a module is not taken for a helper', () => {
  const text = `(function (e) { e.__esModule = true; e.default = require('pkg') })(exports)`
  expect(new ModuleSyntax(text).dependencies).toMatchObject([{ specifier: 'pkg' }])
})
