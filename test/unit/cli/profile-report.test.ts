import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { ProfileReport } from '../../../src/cli/job/profile-report.ts'

type Frame = readonly [name: string, url: string, line: number]

const WORKER: Frame = ['run', 'file:///opt/shoal/src/node/executor/worker/task-worker.ts', 1]
const ENGINE: Frame = ['drain', 'file:///opt/shoal/src/rdd/engine/pipeline.ts', 1]
const LOOP: Frame = ['loop', 'shoal-generated:1', 1]
const MAP: Frame = ['', 'file:///app/words.ts', 8]
const WALK: Frame = ['walk', 'file:///app/words.ts', 4]
const PACKAGE: Frame = ['each', 'file:///app/node_modules/lists/index.js', 1]
const NODE: Frame = ['pbkdf2Sync', 'node:internal/crypto/pbkdf2', 1]
const NATIVE: Frame = ['run', '', 0]

/** A profile with one sample of 10 ms for each stack. */
function profileOf(stacks: readonly Frame[][]): string {
  const nodes: { id: number; callFrame: object; children: number[] }[] = []
  const add = ([functionName, url, line]: Frame): number =>
    nodes.push({
      id: nodes.length + 1,
      callFrame: { functionName, url, lineNumber: line - 1, columnNumber: 0 },
      children: [],
    })
  const root = add(['(root)', '', 0])
  const samples = stacks.map(stack =>
    stack.reduce((parent, frame) => {
      const id = add(frame)
      nodes[parent - 1]!.children.push(id)
      return id
    }, root),
  )
  return JSON.stringify({ nodes, samples, timeDeltas: [0, ...samples.map(() => 10_000)] })
}

function reportOf(...profiles: Frame[][][]): string[] {
  const directory = mkdtempSync(join(tmpdir(), 'shoal-profile-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const report = new ProfileReport(directory)
  for (const stacks of profiles) report.add({ peer: 'p1', worker: 'w', json: profileOf(stacks) })
  return stripVTControlCharacters(report.toString())
    .split('\n')
    .map(line => line.trim().replace(/ +/g, ' '))
}

test("a report begins with the user's functions by total time, and counts recursion once", () => {
  const task = [WORKER, ENGINE, LOOP]
  const lines = reportOf(
    [[...task, MAP, WALK, PACKAGE, WALK, WALK, NODE, NATIVE], [['(idle)', '', 0]], task],
    [
      [...task, MAP, WALK, NODE, NATIVE],
      [...task, MAP],
    ],
  )
  expect(lines.slice(0, 6)).toEqual([
    'TOTAL TIME SHARE YOUR FUNCTION',
    '30 ms 75.0 % (anonymous) /app/words.ts:8',
    '20 ms 50.0 % walk /app/words.ts:4',
    '',
    'SELF TIME SHARE FUNCTION',
    '20 ms 50.0 % run',
  ])
})

test("a report says so if no sample is in the user's code", () => {
  expect(reportOf([[WORKER, ENGINE, LOOP]])[0]).toBe('no sample was in a function of yours')
})
