#pragma once

#include <string>

#include "web/api/web_exchange.h"

/// The endpoints of docs/internals/web.md. Each finishes its exchange, immediately or later.
namespace gpl::web {

// web_cluster.cc
void get_web_cluster(WebExchange& exchange, const std::string& peers);
void get_web_gpus(WebExchange& exchange);
void get_web_counts(WebExchange& exchange);
void get_web_pools(WebExchange& exchange);
void get_web_usage(WebExchange& exchange);
void get_web_metrics(WebExchange& exchange);

// web_job_lists.cc
void get_web_jobs(WebExchange& exchange);
void get_web_queue(WebExchange& exchange);
void get_web_services(WebExchange& exchange);

// web_job.cc
void get_web_job(WebExchange& exchange, const wire::JobSummary& job);
void get_web_explanation(WebExchange& exchange, const wire::JobSummary& job);
void get_web_resources(WebExchange& exchange, const wire::JobSummary& job);
/// The page of tasks that has the requested one, with their states and values.
void get_web_tasks(WebExchange& exchange, const wire::JobSummary& job);
/// `job_json` with the display strings.
Json web_job_json(const wire::JobSummary& job);
/// Never `any` or `active`.
wire::JobFilter::State job_category(const wire::JobSummary& job);
/// Whether the peer lets this client read the job's output. Requires a listing with details.
bool is_job_readable(const wire::JobSummary& job);

// web_files.cc
void get_web_files(WebExchange& exchange, const wire::JobSummary& job);
void get_web_file(WebExchange& exchange, const wire::JobSummary& job);

// web_compare.cc
/// The value of the parameter `jobs` that selects the job's sweep, or else the job.
void get_web_sweep(WebExchange& exchange, const wire::JobSummary& job);
void get_web_comparison(WebExchange& exchange);
void get_web_curves(WebExchange& exchange);
void get_web_metrics_files(WebExchange& exchange);

// web_log.cc
void get_web_log(WebExchange& exchange, const wire::JobSummary& job);

}  // namespace gpl::web
