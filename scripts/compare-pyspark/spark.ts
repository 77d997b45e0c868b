import { execFileSync, spawnSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Case } from './case.ts'

const PYTHON = process.env['PYSPARK_PYTHON'] ?? 'python3'
const PROGRAM = join(import.meta.dirname, 'answers.py')
const CACHE = join(import.meta.dirname, '../../node_modules/.cache/pyspark')

export function sparkVersion(): string {
  const code = "from importlib.metadata import version; print(version('pyspark'))"
  const { status, stdout } = spawnSync(PYTHON, ['-c', code], { encoding: 'utf8' })
  if (status !== 0)
    throw new Error(`${PYTHON} has no pyspark: set PYSPARK_PYTHON to the absolute path of a Python that has`)
  return stdout.trim()
}

/** The public names of PySpark, by the object of Shoal on which a user would look for them. */
export type SparkNames = Record<'frame' | 'groups' | 'column', string[]>

export function sparkNames(): SparkNames {
  const code = `
import json
from pyspark.sql import Column, DataFrame, DataFrameStatFunctions, GroupedData, functions
names = lambda *owners: [name for owner in owners for name in dir(owner) if name[0].islower()]
column = names(Column) + [name for name in functions.__all__ if name[0].islower()] + ["chr", "random", "uuid"]
print(json.dumps({"frame": names(DataFrame, DataFrameStatFunctions), "groups": names(GroupedData), "column": column}))`
  return JSON.parse(execFileSync(PYTHON, ['-c', code], { encoding: 'utf8' }))
}

/** The values of each case, or undefined if it fails. Spark starts only for cases that are not in the cache. */
export function sparkAnswers(cases: readonly Case[], version: string): (unknown[] | undefined)[] {
  const program = readFileSync(PROGRAM, 'utf8')
  const questions = cases.map(({ kind, python, input }) => {
    const question = { kind, python, query: input.sparkQuery }
    return { ...question, file: join(CACHE, hash('sha256', JSON.stringify([version, program, question]))) }
  })
  const open = questions.filter(({ file }) => !existsSync(file))
  if (open.length > 0) {
    console.log(`running ${open.length} cases in Spark`)
    mkdirSync(CACHE, { recursive: true })
    execFileSync(PYTHON, [PROGRAM], {
      cwd: CACHE,
      input: JSON.stringify(open),
      stdio: ['pipe', 'inherit', 'inherit'],
      env: { ...process.env, TZ: 'UTC', PYTHONUTF8: '1', SPARK_LOCAL_IP: '127.0.0.1' },
    })
  }
  return questions.map(({ file }) =>
    existsSync(file) ? JSON.parse(readFileSync(file, 'utf8'), decoded) : undefined,
  )
}

function decoded(
  _key: string,
  value: { $time?: string; $number?: string; $integer?: string } | null,
): unknown {
  if (value?.$time !== undefined) return new Date(value.$time)
  if (value?.$number !== undefined) return Number(value.$number)
  if (value?.$integer !== undefined) return BigInt(value.$integer)
  return value
}
