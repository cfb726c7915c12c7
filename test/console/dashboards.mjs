// Dashboards in Chromium: dashboards.mjs URL SLOWER [SCREENSHOT DIRECTORY].
// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { button, faults, forgive, go, look, page, run, see, step } from './browser.mjs'
import { call, equals, plotted, rows, statement, until } from './plotted.mjs'

const NASTY = '<img src=x onerror="window.hacked=1">'
const panel = (name) => page.getByRole('region', { name, exact: true })
const dialog = page.getByRole('dialog')
const stored = async (name) => (await call(`dashboards?name=${name}`, undefined, 'GET'))[0]
const store = (name, dashboard, version = '') =>
  call(`dashboards?name=${name}&version=${version}`, dashboard, 'PUT')
const order = (shop, total) => call('publish?topic=orders', { shop, total, ts: Date.now() })
const figure = (name, text) => panel(name).locator('dd').getByText(text, { exact: true }).waitFor()

async function menu(name, item) {
  await button(name).click()
  await page.getByRole('button', { name: item, exact: true }).locator('visible=true').click()
}

async function build() {
  await statement('SUBSCRIBE per_shop')
  await page.locator('.canvas').waitFor()
  await button('Add to a new dashboard').click()
  await see('Added a panel to My dashboard')
  for (const sql of [
    'SELECT ts, device, degrees FROM freezers WHERE ts >= :from',
    'SELECT count(*) AS n FROM orders WHERE shop = :shop AND total >= :least AND ts >= :from - 1e9',
  ]) {
    await statement(sql)
    if (sql.includes(':shop')) {
      await page.getByLabel(':shop').fill('Oslo')
      await page.getByLabel(':least').fill('150')
      await button('Run').click()
      await page.locator('dd', { hasText: '50' }).waitFor()
    }
    await page.locator('.canvas, .figures').waitFor()
    await button('Add to My dashboard').click()
    await page.getByRole('link', { name: 'Open the dashboard' }).waitFor()
  }
  await page.getByRole('link', { name: 'Open the dashboard' }).click()
  await equals(panel('n by shop'), "SELECT 'n', shop, n FROM per_shop")
  await equals(panel('degrees over time'), 'SELECT device, ts, degrees FROM freezers')
  await figure('n', '50')
  await order('Bern', 1)
  await until(async () => assert.ok((await plotted(panel('n by shop'))).includes('n Bern 1')))
  await look('dashboard')

  await page.getByLabel('Range').selectOption('Last 15 min')
  await until(async () => assert.ok((await plotted(panel('degrees over time'))).length <= 30))
  await panel('n by shop').getByText('All time').waitFor()
  for (const [shop, count] of [
    ['', '0'],
    ['Pune', '50'],
    ["x' OR ''='", '0'],
    ['Lima', '50'],
  ]) {
    await page.getByRole('textbox', { name: 'shop' }).fill(shop)
    await page.keyboard.press('Enter')
    await figure('n', count)
  }
  const badges = page.getByText('All time').locator('visible=true')
  await until(async () => assert.equal(await badges.count(), 1))
  await page.reload()
  assert.equal(await page.getByRole('textbox', { name: 'shop' }).inputValue(), 'Lima')
  assert.equal(await page.getByLabel('Range').inputValue(), '900')
}

async function edit() {
  await go('#/dashboards/my-dashboard')
  await menu('Panel 1', 'Edit…')
  await dialog.getByLabel('Title').fill('Mine')
  await look('panel')
  const { dashboard, version } = await stored('my-dashboard')
  await store('my-dashboard', { ...dashboard, title: NASTY }, version)
  await page.locator('h1', { hasText: NASTY }).waitFor()
  await dialog.getByRole('button', { name: 'Save' }).click()
  await see('Someone else has changed this dashboard since you loaded it.')
  forgive(409)
  await dialog.getByRole('button', { name: 'Cancel' }).click()
  await menu('Panel 1', 'Edit…')
  await dialog.getByLabel('Title').fill(NASTY)
  await dialog.getByRole('button', { name: 'Save' }).click()
  await panel(NASTY).waitFor()
  await order(NASTY, 1)
  await until(async () => assert.equal((await plotted(panel(NASTY))).length, 5))
  assert.equal(await page.evaluate(() => globalThis.hacked), undefined)
  await menu('Panel 3', 'Move back')
  await until(async () =>
    assert.deepEqual(await page.locator('.panel h2').allInnerTexts(), [
      NASTY,
      'n',
      'degrees over time',
    ]),
  )
  await menu('More', 'Settings…')
  await dialog
    .getByRole('group', { name: 'Variable shop' })
    .getByLabel('Choices')
    .fill('Oslo\nPune\n')
  await look('dashboard-settings')
  await dialog.getByRole('button', { name: 'Save' }).click()
  await page.getByRole('combobox', { name: 'shop' }).selectOption('Pune')
  await menu('Panel 3', 'Remove…')
  await button('Remove the panel').click()
  await panel('degrees over time').waitFor({ state: 'detached' })

  const coming = page.waitForEvent('download')
  await menu('More', 'Export')
  const buffer = readFileSync(await (await coming).path())
  assert.deepEqual(JSON.parse(buffer), (await stored('my-dashboard')).dashboard)
  await menu('More', 'Delete…')
  await button('Delete the dashboard').click()
  await see('No dashboards yet')
  await page
    .locator('[type=file]')
    .setInputFiles({ name: 'Copy 1.json', mimeType: 'text/plain', buffer })
  await figure('n', '50')
  assert.match(page.url(), /copy-1$/)
  forgive(404)
}

/** Twenty live panels and ten others, of which one tries to change something. */
async function many() {
  const chart = { kind: 'figure', x: '', y: ['total'], series: '' }
  const numbered = (length, make) => Array.from({ length }, (_, index) => make(index))
  await store('many', {
    title: 'Many',
    refresh_seconds: 1,
    panels: [
      ...numbered(20, (n) => ({
        title: `live ${n}`,
        chart,
        sql:
          n % 5
            ? `SUBSCRIBE orders WHERE shop = 's${n}' -- ;`
            : `SELECT total FROM orders WHERE shop = 's${n}' EMIT CHANGES;`,
      })),
      ...numbered(7, (n) => ({
        title: `polled ${n}`,
        chart,
        sql: `SELECT total FROM orders WHERE shop = 's${n}'`,
      })),
      { title: 'drop', sql: 'DROP MATERIALIZED VIEW per_shop' },
      { title: 'later', sql: 'SUBSCRIBE later', chart },
      { title: 'view', sql: 'SUBSCRIBE per_shop' },
    ],
  })
  // The browser reports the end of a request late, so the page counts them until their abort.
  await page.addInitScript(() => {
    const plain = globalThis.fetch
    let open = 0
    globalThis.fetch = (url, options) => {
      if (String(url).endsWith('/panels')) {
        globalThis.mostOpen = Math.max(globalThis.mostOpen ?? 0, ++open)
        options.signal.addEventListener('abort', () => open--)
      }
      return plain(url, options)
    }
  })
  await go('#/dashboards/many')
  await page.reload()
  await until(async () => assert.equal(await page.locator('.badge.on').count(), 21))
  for (let n = 0; n < 20; n++) await order(`s${n}`, -n - 1)
  for (let n = 0; n < 20; n++) await figure(`live ${n}`, String(-n - 1))
  for (let n = 0; n < 7; n++) await figure(`polled ${n}`, String(-n - 1))
  await panel('drop').getByText('A panel only reads').waitFor()
  await panel('later').getByText('There is no topic later.').waitFor()
  await call('topics/create?topic=later', '')
  await panel('later').getByText('Live', { exact: true }).waitFor()
  await call('publish?topic=later', { total: 5 })
  await figure('later', '5')
  await rows('ALTER MATERIALIZED VIEW per_shop PAUSE')
  await panel('view').getByText('The query per_shop is paused.').waitFor()
  assert.equal(await page.getByText('may be missing').count(), 0)
  const most = await page.evaluate(() => globalThis.mostOpen)
  assert.ok(most <= 4, `${most} requests`)
}

async function masked() {
  const bars = { kind: 'bars', x: 'card', y: ['total'], series: '' }
  await store('pay', {
    title: 'Pay',
    panels: [
      { title: 'live', sql: 'SUBSCRIBE payments', chart: bars },
      { title: 'polled', sql: 'SELECT card, total FROM payments' },
      { title: 'secret', sql: 'SELECT count(*) FROM salaries' },
    ],
  })
  await go('#/dashboards/pay')
  await see('Viewing dashboards requires READ on the topic _dashboards.')
  await button('Log in').click()
  await page.getByLabel('User').fill('vera')
  await page.getByLabel('Password').fill('v')
  await button('Log in').click()
  for (const name of ['live', 'polled'])
    await until(async () =>
      assert.deepEqual(await plotted(panel(name)), ['total ****1111 5', 'total ****2222 -7']),
    )
  await panel('secret')
    .getByText(/^(Refused|Failed)$/)
    .waitFor()
  assert.equal(await page.getByRole('link', { name: 'Add a panel' }).count(), 0)
  await go('#/topics/payments/fields')
  await see('**1111')
  assert.doesNotMatch(await page.content(), /991111/)
  await go('#/dashboards/pay')
  await panel('live').getByText('Live', { exact: true }).waitFor()
  await call('masks/revoke', { name: 'support', user: 'vera' })
  await call('publish?topic=payments', { card: '993333', total: 1 })
  for (const name of ['live', 'polled']) {
    await panel(name).getByText('Refused').waitFor()
    assert.equal(await panel(name).locator('.canvas').count(), 0)
  }
  forgive(401, 403)
}

/** The test kills the leader of the topic, and then the console's own node. */
async function failures() {
  const chart = { kind: 'lines', x: 'n', y: ['total'], series: '' }
  let n = 0
  const write = async () => {
    for (const last = n + 5; n < last; n++)
      await until(() => call('publish?topic=orders', { n, total: -n }))
  }
  const check = async () => {
    for (const name of ['live', 'polled'])
      await equals(panel(name), "SELECT 'total', n, total FROM orders")
    await equals(panel('view'), "SELECT 'c', parity, c FROM parities")
    await until(async () => assert.equal(await page.locator('.badge.on').count(), 2))
  }
  await write()
  await rows(
    "CREATE MATERIALIZED VIEW parities AS SELECT 'p' || (n % 2) AS parity, count(*) AS c " +
      'FROM orders GROUP BY 1',
  )
  await until(() =>
    store('live', {
      title: 'Live',
      refresh_seconds: 1,
      panels: [
        { title: 'live', sql: 'SUBSCRIBE orders', chart },
        { title: 'polled', sql: 'SELECT n, total FROM orders', chart },
        { title: 'view', sql: 'SUBSCRIBE parities' },
      ],
    }),
  )
  await go('#/dashboards/live')
  await check()
  await step()
  await write()
  await check()
  await step()
  for (const name of ['live', 'polled'])
    await panel(name)
      .getByText(/^Stale since/)
      .waitFor()
  assert.equal((await plotted(panel('live'))).length >= 10, true)
  await look('stale')
  await step()
  await write()
  await check()
  faults.splice(
    0,
    Infinity,
    ...faults.filter((fault) => !fault.includes('Failed to load resource')),
  )
}

await run([build, edit, many], [masked, failures])
