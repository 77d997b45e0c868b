import os from 'node:os'
import { expect, onTestFinished, test, vi } from 'vitest'
import { capture, deserializeClosure, encodeClosure } from '../../../src/closure/index.ts'
import { ModuleSyntax } from '../../../src/closure/syntax/module-syntax.ts'

test('the compiled default import of a built-in module has its `default` in a task', () => {
  const import_os = Object.defineProperty({ default: os }, 'default', { writable: false })
  const fn = deserializeClosure(encodeClosure(capture(() => import_os.default.EOL)))
  expect(fn()).toBe('\n')
})

test('a spy on a built-in module causes a warning', () => {
  const fn = (): string => os.hostname()
  expect(capture(fn).warnings).toEqual([])
  const spy = vi.spyOn(os, 'hostname')
  onTestFinished(() => spy.mockRestore())
  expect(capture(fn).warnings).toEqual([expect.stringContaining('the test has mocked os.hostname')])
})

test("Babel's imports and exports are recognized", () => {
  const { imports, exports, variables } = new ModuleSyntax(`Object.defineProperty(exports, "__esModule", {
  value: true
});
exports.Row = void 0;
var _dayjs = _interopRequireDefault(require("dayjs"));
const Row = exports.Row = make();`)
  expect(imports.get('_dayjs')).toEqual({ specifier: 'dayjs', path: [] })
  expect(variables.get(String(Reflect.get(exports.get('Row')!, 'name')))).toMatchObject({
    isConstant: true,
    alias: { name: 'Row', members: [] },
  })
})
