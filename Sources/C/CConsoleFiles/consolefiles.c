#include "consolefiles.h"

// `#embed` is C23. A test checks that every file of the folders `Web` is listed here.
#pragma clang diagnostic ignored "-Wc23-extensions"

static const struct {
    const char *name;
    const unsigned char *text;
} files[] = {
    {"index.html", (const unsigned char[]){
#embed "../../API/Console/Web/index.html"
    , 0}},
    {"style.css", (const unsigned char[]){
#embed "../../API/Console/Web/style.css"
    , 0}},
    {"icon.svg", (const unsigned char[]){
#embed "../../API/Console/Web/icon.svg"
    , 0}},
    {"app.js", (const unsigned char[]){
#embed "../../API/Console/Web/app.js"
    , 0}},
    {"api.js", (const unsigned char[]){
#embed "../../API/Console/Web/api.js"
    , 0}},
    {"dom.js", (const unsigned char[]){
#embed "../../API/Console/Web/dom.js"
    , 0}},
    {"format.js", (const unsigned char[]){
#embed "../../API/Console/Web/format.js"
    , 0}},
    {"signin.js", (const unsigned char[]){
#embed "../../API/Console/Web/signin.js"
    , 0}},
    {"overview.js", (const unsigned char[]){
#embed "../../API/Console/Web/overview.js"
    , 0}},
    {"ring.js", (const unsigned char[]){
#embed "../../API/Console/Web/ring.js"
    , 0}},
    {"plot.js", (const unsigned char[]){
#embed "../../API/Console/Web/plot.js"
    , 0}},
    {"buckets.js", (const unsigned char[]){
#embed "../../API/Console/Web/buckets.js"
    , 0}},
    {"settings.js", (const unsigned char[]){
#embed "../../API/Console/Web/settings.js"
    , 0}},
    {"browse.js", (const unsigned char[]){
#embed "../../API/Console/Web/browse.js"
    , 0}},
    {"object.js", (const unsigned char[]){
#embed "../../API/Console/Web/object.js"
    , 0}},
    {"uploads.js", (const unsigned char[]){
#embed "../../API/Console/Web/uploads.js"
    , 0}},
    {"transfer.js", (const unsigned char[]){
#embed "../../API/Console/Web/transfer.js"
    , 0}},
    {"access.js", (const unsigned char[]){
#embed "../../Features/Identity/Web/access.js"
    , 0}},
    {"events.js", (const unsigned char[]){
#embed "../../Features/Events/Web/events.js"
    , 0}},
    {"replication.js", (const unsigned char[]){
#embed "../../Features/Replication/Web/replication.js"
    , 0}},
    {"imports.js", (const unsigned char[]){
#embed "../../Features/Import/Web/imports.js"
    , 0}},
    {"keys.js", (const unsigned char[]){
#embed "../../API/Console/Web/keys.js"
    , 0}},
    {"nodes.js", (const unsigned char[]){
#embed "../../API/Console/Web/nodes.js"
    , 0}},
    {"lock.js", (const unsigned char[]){
#embed "../../API/Console/Web/lock.js"
    , 0}},
    {"snapshots.js", (const unsigned char[]){
#embed "../../Features/Snapshots/Web/snapshots.js"
    , 0}},
    {"remotes.js", (const unsigned char[]){
#embed "../../Features/Remotes/Web/remotes.js"
    , 0}},
    {"jobs.js", (const unsigned char[]){
#embed "../../Features/Jobs/Web/jobs.js"
    , 0}},
    {"websites.js", (const unsigned char[]){
#embed "../../Features/Websites/Web/websites.js"
    , 0}},
};

int console_file_count(void) { return sizeof files / sizeof files[0]; }

const char *console_file_name(int index) { return files[index].name; }

const char *console_file_text(int index) { return (const char *)files[index].text; }
