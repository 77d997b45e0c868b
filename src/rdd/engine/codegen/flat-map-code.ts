import { iteratorOf } from '../../task/blocks/iterables.ts'
import type { LoopSpec, SinkCode } from '../loop-spec.ts'
import { LineWords } from '../tables/line-words.ts'
import { WordScanner } from '../tables/word-scanner.ts'

/**
 * Generates the code of `flatMap` in a fused loop. Step n reads its element from the variable `xn`. Tokenisers have a
 * fast path that allocates no array.
 */

export type LoopDeclarations = Required<Pick<SinkCode, 'parts' | 'define' | 'open'>>

export function flatMapDeclarations(spec: LoopSpec): LoopDeclarations {
  const needs: LoopDeclarations = { parts: { iteratorOf }, define: '', open: '' }
  const tokeniser = spec.steps[scannedStep(spec)]?.tokeniser
  if (tokeniser !== undefined) {
    needs.parts['scanner'] = new WordScanner(tokeniser)
    needs.define += `const textOf=${tokeniser.textSource},wordsOf=${tokeniser.wordsSource};`
  }
  if (tokeniser?.change !== undefined && scansLines(spec)) {
    needs.parts['lineWords'] = new LineWords(tokeniser, tokeniser.change)
    needs.open += 'lineWords.begin(t,p);'
  }
  return needs
}

/** @param inside The code that follows the step. */
export function flatMapCode(spec: LoopSpec, at: number, inside: string): string {
  return at === scannedStep(spec) ? tokeniserCode(spec, at, inside) : genericCode(at, inside)
}

/** Returns the index of the step that a scanner replaces, or -1. */
export function scannedStep({ steps, sink }: LoopSpec): number {
  return sink.wordBody === undefined ? -1 : steps.findLastIndex(({ tokeniser }) => tokeniser !== undefined)
}

/** Whether the scanned step tokenises the unmodified lines of a file. */
function scansLines(spec: LoopSpec): boolean {
  return (
    spec.source.kind === 'lines' && scannedStep(spec) === 0 && spec.steps[0]?.tokeniser?.change !== undefined
  )
}

/** Wraps code that replaces a step's function. If it throws, the function is called, so the error names user code. */
function insteadOf(at: number, statements: string): string {
  return `try{${statements}}catch(error){f${at}(x${at});throw error}`
}

/** One inner loop serves arrays and iterators: a separate `for…of` would duplicate all code that follows. */
function genericCode(at: number, inside: string): string {
  const [list, open, j, next, x] = [`l${at}`, `m${at}`, `j${at}`, `r${at}`, `x${at + 1}`]
  return (
    `const ${list}=f${at}(x${at});let ${open}=Array.isArray(${list})?null:iteratorOf(${list});` +
    `try{for(let ${j}=0;;${j}++){let ${x};if(${open}===null){if(${j}>=${list}.length)break;${x}=${list}[${j}]}` +
    `else{const ${next}=${open}.next();if(${next}.done){${open}=null;break}${x}=${next}.value}` +
    `${inside}}}finally{if(${open}!==null)${open}.return?.()}`
  )
}

function tokeniserCode(spec: LoopSpec, at: number, inside: string): string {
  const scan = insteadOf(
    at,
    `const cut=textOf(x${at});words=scanner.scan(cut,table);if(words<0)words=scanner.take(wordsOf(cut));`,
  )
  const cut = scansLines(spec)
    ? `let words=lineWords.next(s,table),cutter=lineWords,word=lineWords.first;if(words<0){${scan}cutter=scanner;word=0;}`
    : `let words,cutter=scanner,word=0;${scan}`
  // Reading the table's key causes a cache miss. A sink needs only the index of a known word, so the word is left empty
  // unless a step in between reads it.
  const [next, ...others] = spec.steps.slice(at + 1)
  const known =
    next === undefined || (others.length === 0 && next.onlyKeys?.() === true) ? `''` : 'keys[place]'
  return (
    `${cut}const places=cutter.places,keys=table.keys;for(const last=word+words;word<last;word++){` +
    `const place=places[word],x${at + 1}=place>=0?${known}:cutter.word(word);${inside}}`
  )
}
