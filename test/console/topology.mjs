// Looks at the cluster page in Chromium: topology.mjs URL SLOWER [SCREENSHOT DIRECTORY].
// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { button, faults, go, look, page, run, see } from './browser.mjs'

const node = (name) => page.getByRole('listitem', { name: `Node ${name}` })
const has = (name, text) => node(name).getByText(text, { exact: true }).waitFor()
const dialog = page.getByRole('dialog')

/** Has the test change the servers, and waits until it has done so. */
async function step() {
  console.log('step')
  await once(process.stdin.resume(), 'data')
  process.stdin.pause()
}

/** At n2, which leads no partition of orders. */
async function healthy() {
  await go('#/streams')
  await button('New stream…').click()
  assert.equal(await dialog.getByLabel('Replicas').inputValue(), '3')
  await go('#/topics/orders/partitions')
  await page.getByRole('row', { name: /^0 .* n1 3 of 3$/ }).waitFor()
  await go('#/cluster')
  for (const text of ['Cluster founders', 'Node n2 of founders', 'The cluster is healthy'])
    await see(text)
  await has('n2', 'this node')
  await has('n1', 'Active controller')
  await has('n3', 'Standby controller')
  await has('n2', 'shop-oslo')
  await has('n3', 'shop-lima')
  assert.equal(await page.locator('tbody a').first().innerText(), 'orders/0')
  await look('cluster-healthy')
  await button('Move visits/0…').click()
  await dialog.getByRole('checkbox', { name: 'n1' }).check()
  await dialog.getByRole('checkbox', { name: 'n3' }).uncheck()
  await see('The copies on n3 will be deleted')
  await look('cluster-move')
  await button('Cancel').click()
}

async function broken() {
  await step()
  await see('Outage: n3 is down; data of visits is unavailable')
  await see('1 controller is down or behind')
  await has('n3', 'down')
  await has('n3', 'Controller down or behind')
  await node('n3').getByText('disconnected').waitFor()
  assert.doesNotMatch(await node('n3').innerText(), /\/s/)
  await look('cluster-broken')
  await go('')
  await see('1 partition has no leader')
  assert.doesNotMatch(await page.innerText('h1'), /Everything else is fine/)
  await look('overview-broken')
  // The page may have asked n3 for its leaves just as it died.
  faults.splice(0, Infinity, ...faults.filter((fault) => !/status of (404|503)/.test(fault)))
}

async function spoke() {
  await go('')
  await page.getByRole('link', { name: 'Leaf nodes' }).click()
  await page.getByRole('listitem').getByText(/^hub, /).waitFor()
  await look('leaves')
}

await run([healthy, broken], [spoke])
