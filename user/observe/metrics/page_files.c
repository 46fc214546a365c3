/* SPDX-License-Identifier: BSD-2-Clause */
/* The files of page/. ccache 4.7 misses their changes unless this mentions __TIME__. */
#include "observe/metrics/page.h"

#define UTF8(type) type "; charset=utf-8"
#define SCRIPT	   UTF8("text/javascript")

/* clang-format off */
const struct page_file page_files[] = {
	{"/", UTF8("text/html"), (const char[]){
#embed "page/index.html"
	, 0}},
	{"/icon.svg", UTF8("image/svg+xml"), (const char[]){
#embed "page/icon.svg"
	, 0}},
	{"/page.css", UTF8("text/css"), (const char[]){
#embed "page/page.css"
	, 0}},
	{"/chart.js", SCRIPT, (const char[]){
#embed "page/chart.js"
	, 0}},
	{"/clients.js", SCRIPT, (const char[]){
#embed "page/clients.js"
	, 0}},
	{"/dom.js", SCRIPT, (const char[]){
#embed "page/dom.js"
	, 0}},
	{"/events.js", SCRIPT, (const char[]){
#embed "page/events.js"
	, 0}},
	{"/format.js", SCRIPT, (const char[]){
#embed "page/format.js"
	, 0}},
	{"/health.js", SCRIPT, (const char[]){
#embed "page/health.js"
	, 0}},
	{"/main.js", SCRIPT, (const char[]){
#embed "page/main.js"
	, 0}},
	{"/mirrors.js", SCRIPT, (const char[]){
#embed "page/mirrors.js"
	, 0}},
	{"/rates.js", SCRIPT, (const char[]){
#embed "page/rates.js"
	, 0}},
	{"/servers.js", SCRIPT, (const char[]){
#embed "page/servers.js"
	, 0}},
	{"/source.js", SCRIPT, (const char[]){
#embed "page/source.js"
	, 0}},
	{"/volumes.js", SCRIPT, (const char[]){
#embed "page/volumes.js"
	, 0}},
	{}};
/* clang-format on */
