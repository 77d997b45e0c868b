import { chunked } from './chunked-iterable.ts'
import type { LoopSpec, SinkCode } from './loop-spec.ts'
import { LineWords } from './tables/line-words.ts'
import { WordScanner } from './tables/word-scanner.ts'

/**
 * The text of `flatMap` in a generated loop. Step n takes its element from the variable `xn`. Tokenisers and lists of pairs have ways
 * that make no array.
 */

export type Needs = Required<Pick<SinkCode, 'parts' | 'define' | 'open'>>

/** Gives the text of all that follows a step. @param closer Runs when the sink ends the loop early. */
type Inside = (closer: string) => string

/** What a loop must have for the texts of its `flatMap` steps. */
export function flatMapNeeds(spec: LoopSpec): Needs {
  const needs: Needs = { parts: { chunked }, define: '', open: '' }
  const tokeniser = spec.steps[scannedStep(spec)]?.tokeniser
  const pairList = spec.steps[listedStep(spec)]?.pairList
  if (tokeniser !== undefined) {
    needs.parts['scanner'] = new WordScanner(tokeniser)
    needs.define += `const textOf=${tokeniser.textSource},wordsOf=${tokeniser.wordsSource};`
  }
  if (tokeniser?.change !== undefined && scansLines(spec)) {
    needs.parts['lineWords'] = new LineWords(tokeniser, tokeniser.change)
    needs.open += 'lineWords.begin(t,p);'
  }
  if (pairList !== undefined) {
    needs.define += `const pairsOf=${pairList.source};`
    needs.open += 'const firsts=[],seconds=[];'
  }
  return needs
}

export function flatMapText(spec: LoopSpec, at: number, inside: Inside): string {
  if (at === scannedStep(spec)) return wordsText(spec, at, inside)
  return at === listedStep(spec) ? pairsText(spec, at, inside) : plainText(at, inside)
}

/** Finds the step whose work a scanner does; -1 when there is none. */
export function scannedStep({ steps, sink }: LoopSpec): number {
  return sink.wordBody === undefined ? -1 : steps.findLastIndex(({ tokeniser }) => tokeniser !== undefined)
}

/** Finds the step whose pairs are never put into a list; -1 when there is none. */
function listedStep({ steps }: LoopSpec): number {
  return steps.findLastIndex(({ pairList }) => pairList !== undefined)
}

/** Whether the scanned step cuts the lines of a file as they are. */
function scansLines(spec: LoopSpec): boolean {
  return (
    spec.source.kind === 'lines' && scannedStep(spec) === 0 && spec.steps[0]?.tokeniser?.change !== undefined
  )
}

/** Runs statements that stand for the step's function. If they fail, the function gets the element: its error names the user's own line. */
function insteadOf(at: number, statements: string): string {
  return `try{${statements}}catch(error){f${at}(x${at});throw error}`
}

function plainText(at: number, inside: Inside, made = `f${at}(x${at})`): string {
  const [list, more, j] = [`l${at}`, `m${at}`, `j${at}`]
  return (
    `let ${list}=${made},${more}=null;` +
    `if(!Array.isArray(${list})){${more}=chunked(${list});${list}=${more}.next();}` +
    `do{for(let ${j}=0;${j}<${list}.length;${j}++){const x${at + 1}=${list}[${j}];` +
    inside(`if(${more}!==null)${more}.close();`) +
    `}}while(${more}!==null&&(${list}=${more}.next()).length>0);`
  )
}

function wordsText(spec: LoopSpec, at: number, inside: Inside): string {
  const scan = insteadOf(
    at,
    `const cut=textOf(x${at});words=scanner.scan(cut,table);if(words<0)words=scanner.take(wordsOf(cut));`,
  )
  const cut = scansLines(spec)
    ? `let words=lineWords.next(s,table),cutter=lineWords,word=lineWords.first;if(words<0){${scan}cutter=scanner;word=0;}`
    : `let words,cutter=scanner,word=0;${scan}`
  // Reading the table's key is a wait for memory. A sink needs only the place of a known word, so the word is
  // left empty unless a step between them reads it.
  const [next, ...others] = spec.steps.slice(at + 1)
  const known =
    next === undefined || (others.length === 0 && next.onlyKeys?.() === true) ? `''` : 'keys[place]'
  return (
    `${cut}const places=cutter.places,keys=table.keys;for(const last=word+words;word<last;word++){` +
    `const place=places[word],x${at + 1}=place>=0?${known}:cutter.word(word);${inside('')}}`
  )
}

function pairsText(spec: LoopSpec, at: number, inside: Inside): string {
  const pairBody = at === spec.steps.length - 1 ? spec.sink.pairBody : undefined
  const each =
    pairBody === undefined || scannedStep(spec) >= 0
      ? `const x${at + 1}=[firsts[pair],seconds[pair]];${inside('')}`
      : `const k=firsts[pair],v=seconds[pair];${pairBody}`
  return (
    `let pairs;${insteadOf(at, `pairs=pairsOf(firsts,seconds,x${at})`)}` +
    `if(typeof pairs!=='number'){${plainText(at, inside, 'pairs.made')}}else for(let pair=0;pair<pairs;pair++){${each}}`
  )
}
