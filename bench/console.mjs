// Prints the load time of a page in Chromium with an empty cache: console.mjs URL WHAT.
// SPDX-License-Identifier: Apache-2.0
//
// The page counts as loaded at the first frame that shows an element matching the selector WHAT.
// Chromium is driven over the DevTools protocol: a test library would observe each request, which
// slows the browser down.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const LOADS = 9
const SETTLE_MS = 500 // time for a new tab to finish starting
const [url, what] = process.argv.slice(2)
const profile = mkdtempSync(join(tmpdir(), 'leat-bench-'))
const browser = spawn('chromium', [
  '--headless', '--remote-debugging-pipe', `--user-data-dir=${profile}`, '--window-size=1280,800',
  '--disable-gpu', '--disable-dev-shm-usage', '--no-first-run', '--disable-background-networking',
  '--disable-component-update', '--disable-sync', '--disable-extensions',
  ...(process.getuid() === 0 ? ['--no-sandbox'] : []),
], { stdio: ['ignore', 'ignore', 'ignore', 'pipe', 'pipe'] })

const waiting = new Map()
let calls = 0
let rest = ''
browser.stdio[4].setEncoding('utf8').on('data', (text) => {
  const messages = (rest + text).split('\0')
  rest = messages.pop()
  for (const { id, result, error } of messages.map((message) => JSON.parse(message))) {
    if (error) throw new Error(error.message)
    waiting.get(id)?.(result)
  }
})
const call = (method, params = {}, sessionId = undefined) => new Promise((resolve) => {
  waiting.set(++calls, resolve)
  browser.stdio[3].write(`${JSON.stringify({ id: calls, method, params, sessionId })}\0`)
})

/** Runs in the page. A task posted from a frame callback runs after the frame is drawn. */
function watch(selector) {
  const { document, MutationObserver, performance, requestAnimationFrame } = globalThis
  const measure = () => ({
    ms: performance.now(),
    bytes: performance.getEntries().reduce((sum, entry) => sum + (entry.transferSize ?? 0), 0),
  })
  globalThis.shown = new Promise((resolve) => {
    const observer = new MutationObserver(() => {
      if (!document.querySelector(selector)) return
      observer.disconnect()
      requestAnimationFrame(() => setTimeout(() => resolve(measure())))
    })
    observer.observe(document, { subtree: true, childList: true })
  })
}

/** Loads the page in a blank tab with an empty cache, like a user who types the address. */
async function load() {
  const { browserContextId } = await call('Target.createBrowserContext')
  const { targetId } = await call('Target.createTarget', { url: 'about:blank', browserContextId })
  const { sessionId } = await call('Target.attachToTarget', { targetId, flatten: true })
  const source = `(${watch})(${JSON.stringify(what)})`
  await call('Page.enable', {}, sessionId)
  await call('Page.addScriptToEvaluateOnNewDocument', { source }, sessionId)
  await new Promise((resolve) => setTimeout(resolve, SETTLE_MS))
  await call('Page.navigate', { url }, sessionId)
  const { result } = await call(
    'Runtime.evaluate', { expression: 'shown', awaitPromise: true, returnByValue: true }, sessionId)
  await call('Target.disposeBrowserContext', { browserContextId })
  return result.value
}

const loads = []
try {
  await load() // not counted: includes the browser's startup
  while (loads.length < LOADS) loads.push(await load())
} finally {
  call('Browser.close')
  await once(browser, 'exit')
  rmSync(profile, { recursive: true, force: true, maxRetries: 5 })
}
const times = loads.map(({ ms }) => ms).sort((a, b) => a - b)
console.log(JSON.stringify({
  p50_ms: times[LOADS >> 1], max_ms: times.at(-1), kb: loads[0].bytes / 1000 }))
