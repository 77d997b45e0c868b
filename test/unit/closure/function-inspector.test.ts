import { Session } from 'node:inspector'
import vm from 'node:vm'
import { afterEach, expect, test, vi } from 'vitest'
import { inspector } from '../../../src/closure/function-inspector.ts'

afterEach(() => void vi.restoreAllMocks())

function loaded(filename: string, body = ''): () => void {
  return vm.runInThisContext(`() => {${body}}`, { filename })
}

/** Starts recording the calls that enable and disable the debugger. */
function watchDebugger(): () => string[] {
  const post = vi.spyOn(Session.prototype, 'post')
  return () =>
    post.mock.calls.map(([method]): string => method).filter(each => /^Debugger\.\w+able$/.test(each))
}

test('a capture enables the debugger once, sees newly loaded scripts, and ignores debugger statements', () => {
  const calls = watchDebugger()
  inspector().during(() => {
    expect(inspector().locate(loaded('first.js'))?.url).toBe('first.js')
    const late = loaded('late.js', 'debugger')
    late()
    expect(inspector().sources(({ url }) => url === 'late.js')).toMatchObject([{ source: String(late) }])
  })
  expect(calls()).toEqual(['Debugger.enable', 'Debugger.disable'])
})

test('the debugger is disabled early in a large capture, and also when a capture throws', () => {
  const calls = watchDebugger()
  const fn = loaded('large.js')
  expect(() =>
    inspector().during(() => {
      for (let i = 0; i < 20; i++) inspector().locate(fn)
      expect(calls()).toEqual(['Debugger.enable', 'Debugger.disable'])
      inspector().locate(loaded('other.js'))
      throw new Error('refused')
    }),
  ).toThrow('refused')
  expect(calls().slice(2)).toEqual(['Debugger.enable', 'Debugger.disable'])
})
